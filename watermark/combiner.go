package watermark

import "github.com/weirstream/weir/internal/eventtime/splittime"

// Combiner computes the watermark of an operator from the watermarks of its input channels. Create
// it with NewCombiner. It is not safe for concurrent use.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Combiner struct{ inner splittime.Combiner }

// Change describes how an event changed the output of a Combiner. The caller must forward the
// changes in this order: active status, watermark, idle status.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
type Change struct {
	// Advanced is true if Watermark has increased.
	Advanced bool
	// Switched is true if Idle has changed.
	Switched bool
}

// NewCombiner returns a combiner of n channels, all active and without a watermark.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func NewCombiner(n int) *Combiner { return &Combiner{*splittime.NewCombiner(n)} }

// Watermark returns the current output.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (c *Combiner) Watermark() int64 { return c.inner.Watermark() }

// Idle reports whether no channel is active although some have not ended.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (c *Combiner) Idle() bool { return c.inner.Idle() }

// Advance records that channel i has reached watermark.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (c *Combiner) Advance(i int, watermark int64) Change {
	return Change(c.inner.Advance(i, watermark))
}

// SetIdle marks channel i as idle.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (c *Combiner) SetIdle(i int) Change { return Change(c.inner.SetIdle(i)) }

// SetActive marks channel i as active again.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (c *Combiner) SetActive(i int) Change { return Change(c.inner.SetActive(i)) }

// Ended marks channel i as ended, whether it was active or idle.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (c *Combiner) Ended(i int) Change { return Change(c.inner.Ended(i)) }
