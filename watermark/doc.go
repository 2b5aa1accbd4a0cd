// Package watermark defines how a source assigns event times to its records and how its watermark
// advances.
//
// A job passes a [Strategy] to each source, or later to stream.AssignEventTime. Most jobs need only [Bounded], for records
// that are out of order by a known bound, or [Monotonous]:
//
//	watermark.Bounded(5*time.Second, Click.Time).Idle(time.Minute)
//
// [Strategy.Idle] and [Strategy.FollowWallClock] handle quiet splits, and [Strategy.Align] handles
// sources of different speed. [Custom] takes your own [Generator]. [NoEventTime] excludes an input
// from event time.
//
// A watermark t promises that no record at or before t follows. Each split has its own Generator,
// so reading one split ahead of another makes no record late. The watermark of a source is the
// minimum over its splits, and the watermark of an operator is the minimum over its input channels.
// Snapshots store the watermark of each split, but not the state of its Generator.
//
// All times are milliseconds since the epoch unless their type is time.Time.
package watermark

import "math"

const (
	// None is the timestamp of a record without event time. It is also the value of a watermark
	// that has not advanced yet.
	None int64 = math.MinInt64
	// End is the watermark after the last record of a bounded input.
	End int64 = math.MaxInt64
)
