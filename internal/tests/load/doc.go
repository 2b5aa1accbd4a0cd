// Package load tests stream.LoadFirst and live reads in whole jobs.
package load
