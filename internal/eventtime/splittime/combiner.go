package splittime

// Combiner computes the watermark of a source subtask from those of its splits, which it calls channels. Package
// inputtime does that for operators. Create it with NewCombiner. It is not safe for concurrent use.
//
// The output is the minimum over the active channels, and it never decreases. An idle channel is
// excluded. A channel that becomes active while it is behind the output counts again once it has
// caught up. A channel that has ended no longer counts, and when all channels have ended the output
// is End. While some channels are idle and none is active, the operator is idle and the output does
// not advance.
type Combiner struct {
	// channels and index change together, in set.
	channels []channel
	index    channelIndex
	output   int64
	idle     bool
}

type channel struct {
	watermark int64
	state     channelState
	// behind marks an active channel that has not caught up yet.
	behind bool
	// paused and drained belong to a Tracker, and do not affect the output; see Align and SlowestWithBacklog.
	paused, drained bool
}

type channelState uint8

const (
	active channelState = iota
	idle
	// gone marks a channel that has ended or was removed.
	gone
)

// Change describes how an event changed the output of a Combiner. The caller must forward the
// changes in this order: active status, watermark, idle status.
type Change struct {
	// Advanced is true if Watermark has increased.
	Advanced bool
	// Switched is true if Idle has changed.
	Switched bool
}

// NewCombiner returns a combiner of n channels, all active and without a
// watermark.
func NewCombiner(n int) *Combiner {
	c := &Combiner{output: None}
	for range n {
		c.set(c.grow(), channel{watermark: None})
	}
	return c
}

// grow adds a channel that is gone, and returns its number.
func (c *Combiner) grow() int {
	c.channels = append(c.channels, channel{state: gone})
	return len(c.channels) - 1
}

// set replaces channel i without recomputing the output.
func (c *Combiner) set(i int, ch channel) {
	c.index.update(i, c.channels[i], ch)
	c.channels[i] = ch
}

// setState changes the state of channel i without recomputing the output. behind applies to an active channel.
func (c *Combiner) setState(i int, state channelState, behind bool) {
	ch := c.channels[i]
	ch.state, ch.behind = state, behind
	c.set(i, ch)
}

// Watermark returns the current output.
func (c *Combiner) Watermark() int64 { return c.output }

// Idle reports whether no channel is active although some have not ended.
func (c *Combiner) Idle() bool { return c.idle }

// Advance records that channel i has reached watermark. A watermark that does not exceed the
// channel's previous watermark is ignored. Advance(i, End) is the same as Ended(i).
func (c *Combiner) Advance(i int, watermark int64) Change {
	if watermark == End {
		return c.Ended(i)
	}
	ahead := c.channels[i].watermark > c.output
	c.raise(i, watermark)
	if ahead { // Another channel holds the output back.
		return Change{}
	}
	return c.recompute(false)
}

// raise records a channel's watermark without recomputing the output.
func (c *Combiner) raise(i int, watermark int64) {
	if ch := c.channels[i]; watermark > ch.watermark {
		ch.watermark = watermark
		ch.behind = ch.behind && watermark < c.output
		c.set(i, ch)
	}
}

// SetIdle marks channel i as idle.
func (c *Combiner) SetIdle(i int) Change {
	ch := &c.channels[i]
	if ch.state != active {
		return Change{}
	}
	c.setState(i, idle, false)
	return c.recompute(ch.watermark == c.output)
}

// SetActive marks channel i as active again.
func (c *Combiner) SetActive(i int) Change {
	ch := &c.channels[i]
	if ch.state != idle {
		return Change{}
	}
	c.setState(i, active, ch.watermark < c.output)
	return c.recompute(false)
}

// Ended marks channel i as ended, whether it was active or idle.
func (c *Combiner) Ended(i int) Change {
	change := c.leave(i)
	if c.index.active+c.index.idle > 0 {
		return change
	}
	change.Advanced = change.Advanced || c.output < End
	c.output = End
	return change
}

// leave removes channel i. Unlike Ended, it never advances the output to End.
func (c *Combiner) leave(i int) Change {
	ch := &c.channels[i]
	held := ch.state == active && ch.watermark == c.output
	c.setState(i, gone, false)
	return c.recompute(held)
}

// recompute updates the output. flush is true if the channel that held the minimum has just become
// idle or ended. If no other channel is active, the output then advances to the highest watermark
// of the idle channels before it stops.
func (c *Combiner) recompute(flush bool) Change {
	someActive, someIdle := c.index.active > 0, c.index.idle > 0
	to := c.output
	switch lowest := c.index.counted.lowest(); {
	case lowest != absent:
		to = max(to, lowest)
	case flush && !someActive && someIdle:
		to = max(to, c.index.highestIdle())
	}
	nowIdle := someIdle && !someActive
	change := Change{Advanced: to > c.output, Switched: nowIdle != c.idle}
	c.output, c.idle = to, nowIdle
	return change
}
