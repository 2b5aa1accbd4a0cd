package watermark

import "github.com/weirstream/weir/internal/eventtime"

// Combiner computes the watermark of an operator from the watermarks of its input
// channels.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Combiner = eventtime.Combiner

// NewCombiner returns a combiner of n channels, all active and without a watermark.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func NewCombiner(n int) *Combiner { return eventtime.NewCombiner(n) }

// Change describes how an event changed the output of a Combiner or of Splits.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Change = eventtime.Change

// Splits computes the watermark of one source subtask from the records of its splits.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Splits[T any] = eventtime.Splits[T]

// Step is the result of Splits.OnBatch.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Step = eventtime.Step

// NewSplits returns the tracker of a source subtask that has no split yet.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func NewSplits[T any](s Strategy[T]) *Splits[T] {
	c := eventtime.Config[T]{IdleTimeout: s.idle, WallClockLag: s.wallLag, MaxAhead: s.maxAhead, HasMaxAhead: s.limited}
	if s.generate != nil {
		c.NewGenerator = func() eventtime.Generator[T] { return s.generate() }
	}
	return eventtime.NewSplits(c)
}
