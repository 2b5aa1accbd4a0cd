// Package load tests stream.LoadFirst in whole jobs, with each kind of source.
package load
