// Package restoredtime tests which watermarks survive a restart or a pause of the input, and the event time that is
// assigned after a source.
package restoredtime
