// Package window defines windows and the triggers that make them fire.
//
// A job creates an [Assigner] and passes it to a window operator of package stream. Each result
// comes with the [Span] of its window, or with a [Firing].
//
//   - [Tumbling], [Sliding] and [Cumulative] windows have fixed bounds, which [Offset] shifts.
//   - [Days], [Weeks] and [Months] follow the calendar of a time zone.
//   - [By] asks a function for the window of each record.
//   - [Session] and [SessionBy] windows end after a gap without records.
//   - [Count] and [SlidingCount] windows end after a number of records.
//   - The [Global] window never ends, and needs a [Trigger], such as [BatchTrigger].
//
// Windows follow event time unless they have the option [ProcessingTime]. They are half-open
// intervals of milliseconds since the epoch: a record whose timestamp equals the end of a window
// belongs to the next window.
//
// Overlapping windows share their contents, so a record is stored or added once, however many windows
// cover it. With a Trigger, each window has its own contents.
package window
