package splittime

import "slices"

// A scheduled run may be much shorter than the idle timeout, and must end although some splits have nothing more to read.
// This file has what such a run needs from a Tracker.

// SaveQuiet is like Save, but also stores since when each split has had no records. wall is the wall clock in ms. With
// an idle timeout of 10 minutes and a run every 4 minutes, an empty split thus becomes idle in the fourth run.
func (s *Tracker) SaveQuiet(wall int64) Saved {
	if s.QuietTimeout() == 0 {
		return s.Save()
	}
	saved := Saved{Strategy: s.strategy.Identity}
	for _, sp := range s.order {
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
// has yet to confirm that it is still empty.
func (s *Tracker) AwaitsConfirmation() bool {
	if s.caughtUp == nil || s.QuietTimeout() == 0 {
		return false
	}
	return slices.ContainsFunc(s.busy, func(sp *split) bool {
		if sp.hadRecords || sp.paused || !sp.confirmed.IsZero() || !sp.wasIdle && sp.quietSince == 0 {
			return false
		}
		_, confirms := s.caughtUp(sp.id)
		return confirms
	})
}

// SlowestWithBacklog returns the lowest watermark of the active splits whose reader does not confirm that they are
// caught up, as of the last Advance. ok is false if there is no such split.
func (s *Tracker) SlowestWithBacklog() (watermark int64, ok bool) {
	watermark = End
	for _, sp := range s.busy {
		if s.caughtUp != nil {
			if at, confirms := s.caughtUp(sp.id); confirms && !at.IsZero() {
				continue
			}
		}
		watermark, ok = min(watermark, s.combined.channels[sp.channel].watermark), true
	}
	return watermark, ok
}
