package splittime

// A scheduled run may be much shorter than the idle timeout, and must end although some splits have nothing more to read.
// This file has what such a run needs from a Tracker.

// SaveQuiet is like Save, but also stores since when each split has had no records. wall is the wall clock in ms. With
// an idle timeout of 10 minutes and a run every 4 minutes, an empty split thus becomes idle in the fourth run.
func (s *Tracker) SaveQuiet(wall int64) Saved {
	if s.QuietTimeout() == 0 {
		return s.Save()
	}
	saved := Saved{Strategy: s.strategy.Identity(), Ahead: s.saveFinishedAhead()}
	for _, sp := range s.splits.All() {
		t := s.save(sp)
		t.QuietSince = wall
		if !sp.hadRecords && sp.quietSince != 0 {
			t.QuietSince = sp.quietSince
		}
		saved.Splits = append(saved.Splits, t)
	}
	return saved
}

// AwaitsConfirmation reports whether a restored split may have been quiet for the timeout, and its reader
// has yet to confirm that it is still empty. It also returns true if the last Tick has not moved the idle clocks,
// because the output may then lack a confirmation that the reader has given.
func (s *Tracker) AwaitsConfirmation() bool {
	if s.clocks.areStale {
		return true
	}
	if s.caughtUp == nil || s.QuietTimeout() == 0 {
		return false
	}
	for _, sp := range s.busy.All() {
		wasQuiet := !sp.hadRecords && (sp.wasIdle || sp.quietSince != 0)
		if !wasQuiet || s.isPaused(sp) || !sp.confirmed.IsZero() {
			continue
		}
		if _, confirms := s.caughtUp(sp.id); confirms {
			return true
		}
	}
	return false
}

// SlowestWithBacklog returns the lowest watermark of the active splits whose reader does not confirm that they are
// caught up, as of the last Advance. ok is false if there is no such split.
//
// A split with a confirmation counts as drained until its next records or the next pass. Otherwise each call would ask
// again about all splits that have ended early.
func (s *Tracker) SlowestWithBacklog() (watermark int64, ok bool) {
	if s.Len() == 0 {
		return End, false
	}
	if s.backlogPasses.Due(s.busy.Len()) {
		for _, sp := range s.busy.All() {
			s.setDrained(sp, false)
		}
	}
	for {
		i, ok := s.combined.index.backlog.winner()
		if !ok {
			return End, false
		}
		sp := s.byChannel[i]
		if !s.isCaughtUp(sp) {
			return s.combined.channels[i].watermark, true
		}
		s.setDrained(sp, true)
	}
}

func (s *Tracker) isCaughtUp(sp *split) bool {
	if s.caughtUp == nil {
		return false
	}
	at, confirms := s.caughtUp(sp.id)
	return confirms && !at.IsZero()
}

func (s *Tracker) setDrained(sp *split, drained bool) {
	if ch := s.combined.channels[sp.channel]; ch.drained != drained {
		ch.drained = drained
		s.combined.set(sp.channel, ch)
	}
}
