package inputtime

import (
	"slices"

	"github.com/weirstream/weir/internal/eventtime/splittime"
)

const none, end = splittime.None, splittime.End

// Combiner computes the watermark of one subtask. It is not safe for concurrent use.
//
// The output never decreases. It follows a leader: the lowest channel that counts or, if all are idle, the highest. The
// other channels can only keep it below the leader; see limit. When all channels have ended, it is splittime.End.
type Combiner struct {
	channels []channel
	edges    []edge
	origins  []origin
	output   int64
	// leading is the watermark of the current leader, or end without one. furthest is the highest of any leader so far.
	leading, furthest int64
	// leader is the channel whose watermark is leading, or nil.
	leader *channel
	// tied is the number of counted channels whose watermark is leading.
	tied int
	idle bool
	// moves counts the watermarks of all channels for which isMove is true.
	moves int64
	// awaitsEdges is the argument of AwaitEdges.
	awaitsEdges bool
	// overtakesQuiet is the argument of OvertakeQuiet.
	overtakesQuiet bool
	// restored is true after Restored.
	restored bool
}

type channel struct {
	edge      *edge
	producer  int
	watermark int64
	// movedAt and countedAt are the values of Combiner.moves at the last watermark, and when the channel last counted.
	movedAt, countedAt int64
	// owed is the number of notices that other channels have delivered, and that are on their way through this one.
	owed int32
	// saysIdle is the last status that the channel has delivered.
	saysIdle bool
	// rests is true between the notices Rests and Reads of the channel's producer.
	rests bool
	state state
}

func (ch *channel) isIdle() bool { return ch.saysIdle && ch.owed == 0 }

// state is the part that a channel has in the output.
type state uint8

const (
	// counted is an active channel whose watermark the output does not pass.
	counted state = iota
	// behind is a channel that has woken up, and has not caught up yet.
	behind
	idle
	ended
)

// NewCombiner returns a combiner of n channels, all active and without a watermark.
func NewCombiner(n int, t Topology) *Combiner {
	c := &Combiner{
		channels: make([]channel, n),
		edges:    make([]edge, max(len(t.Edges), 1)),
		output:   none,
		leading:  none,
		furthest: none,
	}
	for i, routes := range t.Edges {
		c.edges[i].routes = routes
		for _, r := range routes {
			if c.origin(r.ID) == nil {
				c.origins = append(c.origins, origin{Origin: r.Origin, stored: none})
			}
		}
	}
	for i := range c.channels {
		c.channels[i] = channel{edge: &c.edges[0], watermark: none}
	}
	for i, p := range t.Producers {
		c.channels[i].edge = &c.edges[p.Edge]
		c.channels[i].producer = p.Subtask
	}
	c.computeLags()
	return c
}

// Watermark returns the current output.
func (c *Combiner) Watermark() int64 { return c.output }

// Idle reports whether no channel is active although some have not ended.
func (c *Combiner) Idle() bool { return c.idle }

// Active reports whether channel i is neither idle nor ended.
func (c *Combiner) Active(i int) bool { return c.channels[i].state <= behind }

// ChannelIdle reports whether channel i is idle, even if it has delivered the final watermark.
func (c *Combiner) ChannelIdle(i int) bool { return c.channels[i].isIdle() }

// Holds reports whether the output cannot advance before channel i gets a watermark or some status changes.
func (c *Combiner) Holds(i int) bool {
	ch := &c.channels[i]
	return ch.state == counted && ch.watermark <= c.output
}

// IsSteady reports whether the watermarks of channel i, except the final one, have no effect while another channel
// Holds. The caller may then put them off and pass only the last, but must do so before any change of a status.
func (c *Combiner) IsSteady(i int) bool {
	ch := &c.channels[i]
	return ch.state == counted && ch.watermark != none && c.output >= c.leading
}

// Advance records that channel i has reached a watermark, and reports whether the output has advanced. The watermark
// splittime.End ends the channel.
func (c *Combiner) Advance(i int, watermark int64) bool {
	ch, before := &c.channels[i], c.output
	if watermark == end {
		ch.state = ended
	}
	matters := ch.state != counted || ch.watermark <= c.leading
	// Of 64 channels that advance from the same watermark, only the last needs a visit to all others.
	if matters && c.tied > 1 && c.IsSteady(i) && watermark > ch.watermark {
		c.tied--
		matters = false
	}
	if c.isMove(ch, watermark) {
		c.moves++
		ch.movedAt = c.moves
	}
	ch.watermark = max(ch.watermark, watermark)
	if matters {
		c.recompute()
	}
	return c.output > before
}

// SetIdle records the status that channel i has delivered.
func (c *Combiner) SetIdle(i int, isIdle bool) {
	c.channels[i].saysIdle = isIdle
	c.recompute()
}

// AwaitEdges sets whether a channel that is idle or behind holds back the other edges.
func (c *Combiner) AwaitEdges(await bool) {
	c.awaitsEdges = await
	c.recompute()
}

func (c *Combiner) recompute() {
	var lowest, highestIdle *channel
	var in [ended + 1]int
	c.tied = 0
	c.raiseResting()
	for i := range c.edges {
		c.edges[i].highest = none
	}
	for i := range c.channels {
		ch := &c.channels[i]
		if ch.state == counted {
			ch.countedAt = c.moves
		}
		ch.state = c.stateOf(ch)
		in[ch.state]++
		if ch.state != ended {
			ch.edge.highest = max(ch.edge.highest, ch.watermark)
		}
		switch {
		case ch.state == counted && (lowest == nil || ch.watermark < lowest.watermark):
			lowest = ch
			c.tied = 1
		case ch.state == counted && ch.watermark == lowest.watermark:
			c.tied++
		case ch.state == idle && (highestIdle == nil || ch.whileAllAreIdle() > highestIdle.whileAllAreIdle()):
			highestIdle = ch
		}
	}
	c.idle = in[idle] > 0 && in[counted]+in[behind] == 0
	c.leader, c.leading = nil, end
	switch {
	case in[ended] == len(c.channels):
		c.output = end
	case c.idle:
		c.follow(highestIdle, highestIdle.whileAllAreIdle())
	case lowest != nil:
		c.follow(lowest, lowest.watermark)
	}
}

// stateOf returns the next state of a channel. The channel has caught up once its origins have: behind a join that
// holds back 15 minutes, the watermark 11:45 has caught up with a leader at 12:00.
func (c *Combiner) stateOf(ch *channel) state {
	switch {
	case ch.state == ended:
		return ended
	case ch.isIdle():
		return idle
	case ch.state == counted, ch.highest() >= min(c.output, earlier(c.furthest, ch.edge.slack)):
		return counted
	}
	return behind
}

// follow moves the output toward a watermark of the leader.
func (c *Combiner) follow(leader *channel, to int64) {
	c.leader, c.leading = leader, to
	c.furthest = max(c.furthest, to)
	for i := 0; i < len(c.channels) && to > c.output; i++ {
		if ch := &c.channels[i]; ch.watermark < to {
			to = min(to, c.limit(ch, leader, c.overtakesQuiet))
		}
	}
	c.output = max(c.output, to)
}

// limit returns how far a channel that is idle or behind lets the output follow the leader. overtakesQuiet is as
// in OvertakeQuiet.
func (c *Combiner) limit(ch, leader *channel, overtakesQuiet bool) int64 {
	switch {
	case ch.edge.sharesTime && ch.watermark < ch.edge.highest:
		// The watermark of one subtask can stem from records that another has read, and whose active status is still on
		// its way. That subtask sends the same watermark after them, so waiting stalls nothing.
		return ch.watermark
	case ch.state == behind && c.isAboutToCatchUp(ch):
		return ch.watermark
	case ch.edge == leader.edge:
		return end
	}
	limit := c.limitAt(ch.watermark, ch, leader, overtakesQuiet)
	// After a restore, the channel also stands for the subtask that had the stored watermark.
	if stored := ch.edge.stored; stored > ch.watermark {
		limit = min(limit, c.limitAt(stored, ch, leader, overtakesQuiet))
	}
	return limit
}

// limitAt is limit for a channel of another edge than the leader's, if the channel were at a watermark.
func (c *Combiner) limitAt(watermark int64, ch, leader *channel, overtakesQuiet bool) int64 {
	switch {
	case watermark == none:
		return end
	case c.awaitsEdges && !c.idle:
		return watermark
	}
	// An operator's delay also counts while the operator is idle. A join that holds back 15 minutes, and whose sources
	// have paused at 12:00, has the watermark 11:45. It may yet report an order of 11:46 as unpaid, so a leader that has
	// paused at 12:05 does not move the output.
	delay := max(min(ch.edge.delay, ch.edge.distanceTo(leader.edge)), 0)
	pausedTogether := related(ch, leader) && c.isPaused(ch) && c.isPaused(leader)
	// If a scheduled run has read a backlog of ch, a later move only shows which backlog was finished first.
	movedWhileIdle := leader.movedAt > ch.countedAt && !c.hasRecords(ch)
	movedWithout := movedWhileIdle || overtakesQuiet && c.isQuiet(ch, leader)
	switch {
	case !hasMovedOn(c.leading, watermark, delay, movedWithout && !pausedTogether):
		return watermark
	case pausedTogether: // A branch with few records is far behind, but its next record can have the usual delay.
		return earlier(c.leading, delay)
	}
	return end
}

// hasMovedOn reports whether the leader has left behind a channel with a watermark and a delay, so that waiting would
// stall it. In the example of limitAt, that is so if the leader passes 12:00 while the join is idle, or has paused
// after 12:15: no record of the join can then find a partner that is on time. movedAlone is true in the first case.
func hasMovedOn(leading, watermark, delay int64, movedAlone bool) bool {
	reached := earlier(leading, delay)
	if !movedAlone {
		reached = earlier(reached, delay)
	}
	return reached > watermark
}

// isAboutToCatchUp reports whether the sources of a channel have already caught up on another channel, so that their
// watermark is on its way. The subtasks of an operator behind a shuffle thus count together.
func (c *Combiner) isAboutToCatchUp(ch *channel) bool {
	for i := range c.channels {
		other := &c.channels[i]
		if other.state == counted && c.sharesProgress(other, ch) && !c.hasOtherSource(ch, other) && related(ch, other) {
			return true
		}
	}
	return false
}

// related reports whether a subtask of an origin feeds both channels.
func related(a, b *channel) bool {
	return slices.ContainsFunc(a.edge.routes, func(r Route) bool {
		if r.Shuffled {
			return b.edge.route(r.ID) != nil
		}
		return b.carries(r.ID, a.producer)
	})
}

// earlier returns t - d, and at least none. d is not negative.
func earlier(t, d int64) int64 { return max(t, none+d) - d }
