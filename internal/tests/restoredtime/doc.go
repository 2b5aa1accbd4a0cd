// Package restoredtime tests which watermarks survive a restart, and the event time that is assigned after a source.
package restoredtime
