package splittime

// Align calls change with the ids of the splits that have moved ahead of limit and of the splits
// that are no longer ahead. It reports each transition once. A single split is never paused,
// because the source as a whole is then ahead. After the call, OnBatch requests an Advance as soon
// as a split passes limit.
func (s *Tracker) Align(limit int64, change func(pause, resume []string) error) error {
	s.limit = limit
	if s.Len() <= 1 {
		limit = End
	}
	var pause []string
	index := &s.combined.index
	if limit < End {
		pause = s.switchPauses(&index.furthestRunning, ^(limit + 1), true)
	}
	resume := s.switchPauses(&index.paused, limit, false)
	if len(pause)+len(resume) == 0 {
		return nil
	}
	return change(pause, resume)
}

// switchPauses pauses or resumes the splits whose key in t is at most bound, which removes them from t. It returns
// their ids.
func (s *Tracker) switchPauses(t *tournament, bound int64, paused bool) (ids []string) {
	for {
		i, ok := t.firstUpTo(bound)
		if !ok {
			return ids
		}
		sp := s.byChannel[i]
		s.setPaused(sp, paused)
		ids = append(ids, sp.id)
	}
}

// Pause stops the idle clock of a split that is deliberately not being read.
func (s *Tracker) Pause(id string) { s.setPaused(s.get(id), true) }

// Resume ends a Pause.
func (s *Tracker) Resume(id string) { s.setPaused(s.get(id), false) }

func (s *Tracker) isPaused(sp *split) bool { return s.combined.channels[sp.channel].paused }

func (s *Tracker) setPaused(sp *split, paused bool) {
	ch := s.combined.channels[sp.channel]
	if ch.paused && !paused && s.clocks.areStale {
		// No tick may have seen the pause, which must not count as quiet time.
		sp.stopClock(s.clocks.running)
	}
	ch.paused = paused
	s.combined.set(sp.channel, ch)
}
