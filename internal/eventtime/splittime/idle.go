package splittime

import (
	"time"

	"github.com/weirstream/weir/internal/base/amortize"
)

// idleClocks is what the idle clocks of all splits share.
type idleClocks struct {
	// ticked is the time of the last Tick, if hasTicked is true.
	ticked    int64
	hasTicked bool
	// running is the total time in milliseconds during which the source was free to emit.
	running int64
	passes  amortize.Schedule
	// passedAt is the time of the last Tick with a pass.
	passedAt int64
	// areStale is true if the last Tick has made no pass. haveMoved is true from a pass until the next Advance.
	areStale, haveMoved bool
}

// Confirm sets the function that Tick calls to learn whether a split has nothing to read; see
// connector.CatchUpReporter for its contract. Without the function, or if it returns ok == false, a
// split is quiet while it delivers no records.
func (s *Tracker) Confirm(caughtUp func(split string) (at time.Time, ok bool)) {
	s.caughtUp = caughtUp
}

// Tick advances the idle clocks to now, in milliseconds of a monotonic clock. running is true if
// the source was free to emit during the whole time since the last Tick: time spent under
// back-pressure or paused by alignment counts for no split. If a split delivered records between
// two ticks, its quiet time starts at the second tick. If the function set by Confirm answers for a
// split, the split's clock follows those answers instead of now and running.
//
// With many splits, not every call moves their clocks. A split then falls idle later, by up to amortize.MaxDelay for
// the beginning of its quiet time and again for the end, but never earlier.
func (s *Tracker) Tick(now int64, running bool) {
	c := &s.clocks
	passed := now - c.ticked
	if !c.hasTicked || !running {
		passed = 0
	}
	c.ticked, c.hasTicked = now, true
	c.running += passed
	if s.Len() == 0 {
		s.withoutSplits += passed
	}
	if s.QuietTimeout() == 0 {
		return
	}
	if s.Len() == 0 {
		s.tick(s.placeholder)
	}
	s.wakeLagging()
	isOverdue := now-c.passedAt >= amortize.MaxDelay.Milliseconds() // The caller's clock may be a virtual one.
	c.areStale = !c.passes.Due(s.busy.Len()) && !isOverdue
	if c.areStale {
		return
	}
	c.passedAt, c.haveMoved = now, true
	for _, sp := range s.busy.All() {
		s.tick(sp)
	}
}

// idleCheckInterval is how often the reader is asked about idle splits, of which there
// may be thousands.
const idleCheckInterval = 100 * time.Millisecond

// wakeLagging makes an idle split hold event time again when its reader no longer
// confirms that the split is empty.
func (s *Tracker) wakeLagging() {
	if s.caughtUp == nil || s.busy.Len() == s.Len() || time.Since(s.idleChecked) < idleCheckInterval {
		return
	}
	s.idleChecked = time.Now()
	for _, sp := range s.splits.All() {
		if s.combined.channels[sp.channel].state != idle {
			continue
		}
		if at, ok := s.caughtUp(sp.id); ok && at.IsZero() {
			s.combined.setState(sp.channel, active, false)
			sp.quiet = 0
			sp.stopClock(s.clocks.running)
			s.busy.Set(sp.channel, sp)
		}
	}
	s.combined.recompute(false)
}

// QuietTimeout returns the longest quiet time in milliseconds that the strategy waits for, or 0.
func (s *Tracker) QuietTimeout() int64 { return max(s.strategy.Idle, s.strategy.WallLag) }

// IsQuiet reports whether a split has been quiet for QuietTimeout, which must not be 0, as of the last Tick.
func (s *Tracker) IsQuiet(id string) bool {
	sp := s.get(id)
	return !sp.sawRecords && sp.quiet >= s.QuietTimeout()
}

// tick moves the clock of a split by the time since its last tick.
func (s *Tracker) tick(sp *split) {
	timeout := s.QuietTimeout()
	passed := s.clocks.running - sp.countedTo
	sp.countedTo = s.clocks.running
	switch {
	case sp.sawRecords:
		sp.quiet = 0
		sp.sawRecords = false
		sp.confirmed = time.Time{}
	case s.isPaused(sp):
		sp.confirmed = time.Time{}
	default:
		if s.caughtUp != nil {
			if at, ok := s.caughtUp(sp.id); ok {
				sp.confirm(at, timeout)
				return
			}
		}
		sp.quiet += passed
		sp.unconfirmed += passed
	}
}

// stopClock keeps the time up to now, which is idleClocks.running, from counting as quiet time.
func (sp *split) stopClock(now int64) {
	sp.countedTo = now
	sp.confirmed = time.Time{}
}

// confirm moves the clock of a split to the time of its reader's last confirmation.
func (sp *split) confirm(at time.Time, timeout int64) {
	if sp.wasIdle && !at.IsZero() {
		sp.quiet = timeout
		sp.confirmed = at
		sp.wasIdle = false
		return
	}
	if at.IsZero() || sp.confirmed.IsZero() {
		sp.quiet, sp.confirmed = 0, at
		if !at.IsZero() && !sp.hadRecords && sp.quietSince != 0 {
			sp.quiet = max(0, at.UnixMilli()-sp.quietSince)
		}
		return
	}
	// A long gap between two confirmations may be a freeze of the whole machine,
	// producers included. No single gap is enough for the timeout.
	if gap := at.Sub(sp.confirmed).Milliseconds(); gap > 0 {
		sp.quiet += min(gap, (timeout+1)/2)
		sp.confirmed = sp.confirmed.Add(time.Duration(gap) * time.Millisecond)
	}
}

// FollowWallClock raises the watermarks of quiet splits if a wall-clock lag is configured. Call it
// between Tick and Advance, with the wall clock in milliseconds.
func (s *Tracker) FollowWallClock(wall int64) {
	lag := s.strategy.WallLag
	if lag == 0 || s.clocks.areStale { // A stale clock may belong to a split that has records waiting.
		return
	}
	var elapsed int64
	if s.hasFollowed {
		elapsed = wall - s.wall
	}
	s.wall, s.hasFollowed = wall, true
	for _, sp := range s.busy.All() {
		quietAt := wall
		if !sp.confirmed.IsZero() {
			quietAt -= time.Since(sp.confirmed).Milliseconds()
		} else if elapsed-sp.unconfirmed > lag/2+1 {
			sp.quiet = 0 // The reader was not polled for a while, so records may be waiting.
		}
		sp.unconfirmed = 0
		if !sp.sawRecords && !s.isPaused(sp) && sp.quiet >= lag {
			s.advance(sp, quietAt-lag-1)
		}
	}
}

// Slowest returns the active split with the lowest watermark, as of the last
// Advance. Unlike Watermark, this watermark falls when a split is added. The id is
// "" if the subtask has no split. If no split is active, ok is false and the
// watermark is the highest of the idle splits.
func (s *Tracker) Slowest() (id string, watermark int64, ok bool) {
	channels := s.combined.channels
	if s.Len() == 0 {
		return "", channels[0].watermark, channels[0].state == active
	}
	if i, ok := s.combined.index.slowest.winner(); ok {
		return s.byChannel[i].id, channels[i].watermark, true
	}
	return "", s.combined.index.highestIdle(), false
}
