package watermark

import (
	"fmt"
	"time"
)

// Alignment holds the settings of watermark alignment, which limits how far a source may run ahead
// of other sources.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Alignment struct {
	// Group is the name of the alignment group, or "" if alignment is off.
	Group string
	// Drift is how far a watermark may be ahead of the group's minimum, and Interval is the time
	// between two comparisons. Both are in milliseconds.
	Drift, Interval int64
	// UnalignedSplits accepts readers that cannot pause single splits.
	UnalignedSplits bool
}

// alignInterval is the default of AlignInterval.
const alignInterval = time.Second

// Align pauses reading while the watermark is more than drift ahead of the minimum watermark of a
// group. The group consists of all splits, in all subtasks, of the job's sources that name it.
// Alignment bounds the state of an operator that joins a fast and a slow source.
//
// Idle splits and sources that have ended do not count. A source that has no watermark yet holds
// back the others, and so does a quiet source without an Idle timeout. The records of one batch may
// exceed the drift.
//
// group must not be empty. drift must be a whole number of milliseconds and not negative.
func (s Strategy[T]) Align(group string, drift time.Duration) Strategy[T] {
	return Strategy[T]{config: s.config.clone().withAlign(group, drift)}
}

func (c *config) withAlign(group string, drift time.Duration) *config {
	var err error
	c.align.Group = group
	c.align.Drift, err = millis("drift of a watermark alignment", drift)
	if c.align.Interval == 0 {
		c.align.Interval = alignInterval.Milliseconds()
	}
	switch {
	case err != nil:
	case group == "":
		err = fmt.Errorf("a watermark alignment needs the name of a group")
	case c.generate == nil:
		err = fmt.Errorf("watermark alignment %q: the strategy makes no watermarks; begin with watermark.Bounded, Monotonous or Custom", group)
	}
	return c.failed(err)
}

// AlignInterval sets the longest time between two comparisons of a group's watermarks. They are
// also compared whenever a watermark has advanced by the drift. The default is 1 s. Call it after
// Align.
func (s Strategy[T]) AlignInterval(d time.Duration) Strategy[T] {
	return Strategy[T]{config: s.config.clone().withAlignInterval(d)}
}

func (c *config) withAlignInterval(d time.Duration) *config {
	var err error
	if c.align.Interval, err = millis("interval of a watermark alignment", d); err == nil && d == 0 {
		err = fmt.Errorf("interval 0s of a watermark alignment: it must be positive")
	}
	return c.failed(err)
}

// AlignUnalignedSplits accepts a source whose readers cannot pause individual splits. The source is
// then aligned as a whole, by the minimum watermark of its splits. Without this option, such a
// source fails as soon as one of its splits is ahead. Call it after Align.
func (s Strategy[T]) AlignUnalignedSplits() Strategy[T] {
	return Strategy[T]{config: s.config.clone().withAlignUnalignedSplits()}
}

func (c *config) withAlignUnalignedSplits() *config {
	c.align.UnalignedSplits = true
	return c
}

// Alignment returns the settings made by Align and its options.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (s Strategy[T]) Alignment() Alignment { return s.config.orZero().align }
