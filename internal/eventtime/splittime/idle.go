package splittime

import "time"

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
func (s *Tracker) Tick(now int64, running bool) {
	passed := now - s.ticked
	if !s.hasTicked || !running {
		passed = 0
	}
	s.ticked, s.hasTicked = now, true
	if len(s.order) == 0 {
		s.tick(s.placeholder, passed)
		s.withoutSplits += passed
	}
	s.wakeLagging()
	for _, sp := range s.busy {
		s.tick(sp, passed)
	}
}

// idleCheckInterval is how often the reader is asked about idle splits, of which there
// may be thousands.
const idleCheckInterval = 100 * time.Millisecond

// wakeLagging makes an idle split hold event time again when its reader no longer
// confirms that the split is empty.
func (s *Tracker) wakeLagging() {
	if s.caughtUp == nil || len(s.busy) == len(s.order) || time.Since(s.idleChecked) < idleCheckInterval {
		return
	}
	s.idleChecked = time.Now()
	for _, sp := range s.order {
		c := &s.combined.channels[sp.channel]
		if c.state != idle {
			continue
		}
		if at, ok := s.caughtUp(sp.id); ok && at.IsZero() {
			c.state = active
			c.behind = false
			sp.quiet = 0
			sp.confirmed = at
			s.busy = append(s.busy, sp)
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

func (s *Tracker) tick(sp *split, passed int64) {
	timeout := s.QuietTimeout()
	switch {
	case timeout == 0:
	case sp.sawRecords:
		sp.quiet = 0
		sp.sawRecords = false
		sp.confirmed = time.Time{}
	case sp.paused:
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
	if lag == 0 {
		return
	}
	var elapsed int64
	if s.hasFollowed {
		elapsed = wall - s.wall
	}
	s.wall, s.hasFollowed = wall, true
	for _, sp := range s.busy {
		quietAt := wall
		if !sp.confirmed.IsZero() {
			quietAt -= time.Since(sp.confirmed).Milliseconds()
		} else if elapsed-sp.unconfirmed > lag/2+1 {
			sp.quiet = 0 // The reader was not polled for a while, so records may be waiting.
		}
		sp.unconfirmed = 0
		if !sp.sawRecords && !sp.paused && sp.quiet >= lag {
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
	if len(s.order) == 0 {
		return "", channels[0].watermark, channels[0].state == active
	}
	for _, sp := range s.busy {
		if c := channels[sp.channel]; c.state == active && (!ok || c.watermark < watermark) {
			id, watermark, ok = sp.id, c.watermark, true
		}
	}
	if ok {
		return id, watermark, true
	}
	watermark = None
	for _, sp := range s.order {
		watermark = max(watermark, channels[sp.channel].watermark)
	}
	return "", watermark, false
}
