// Package warnings tests the warnings and the refusals of a job at its start, and tries their remedies.
package warnings
