package frontier

import "slices"

// lastRound is the discovery that releases the event time of a scheduled run's backlog. Without it, a run that is
// shorter than the discovery interval would release no event time at all.
type lastRound struct {
	// due is closed when isDue is set.
	due         chan struct{}
	isDue, done bool
}

// BacklogRead is called by each subtask, after it has reported the event time at the end of its backlog.
// It reports whether Released and Progress include the backlogs of all subtasks.
func (f *Frontier) BacklogRead(subtask int) (released bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members[subtask].caughtUp = true
	reading := slices.ContainsFunc(f.members, func(m member) bool { return !m.caughtUp && !m.left })
	if !f.last.isDue && !reading && f.started && !f.inFlight() {
		f.last.isDue = true
		if f.wanted {
			close(f.last.due)
		}
	}
	return f.last.isDue && (f.last.done || !f.discovers || !f.wanted) && !f.inFlight()
}

// LastRoundDue returns a channel that is closed when all subtasks have called BacklogRead, if they use the rounds.
// The enumerator should then not wait for its next discovery.
func (f *Frontier) LastRoundDue() <-chan struct{} { return f.last.due }
