// Package warnings tests the warnings that a job logs at its start, and tries their remedies.
package warnings
