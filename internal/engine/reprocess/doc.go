// Package reprocess computes the event times at which one job replaces another: the time up to which
// a stopped job has published, and the times of --start-at and --publish-from. It does no I/O.
//
// A result belongs to the old job if its event time is before the handover, and to the new job
// otherwise. The result of a window has the time of the window's last millisecond.
package reprocess

import "time"

// Format returns a time in milliseconds since the epoch as the flags accept it.
func Format(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano) }
