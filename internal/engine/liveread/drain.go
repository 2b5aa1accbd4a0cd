package liveread

// An epoch does not wait for asynchronous calls, because a barrier may follow it. Sync must wait for them, so it takes a
// round of several epochs. An operator that has calls at the end of such an epoch drains: it takes no further records
// until it is empty. The round's next epoch begins when all have drained, and carries their results to the next
// asynchronous operator. The round ends with an epoch that meets no calls, or that follows one drain for each
// asynchronous operator on the longest path.

// syncRound is the work for the calls of Sync that wait for the same epoch. The zero value is no round.
type syncRound struct {
	// first is the number of the round's first epoch, and epochs counts those that were published.
	first  int64
	epochs int
	// inFlight is true if the epoch in flight belongs to the round, and metCalls if it has made an operator drain.
	inFlight, metCalls bool
	// draining counts the subtasks that have yet to call Drained.
	draining int
}

// MustDrain reports whether a subtask that has asynchronous calls at the end of its epoch must drain. If so, it must
// call Drained when it is empty.
func (e *Epochs) MustDrain() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := &e.round
	if !r.inFlight || r.epochs == e.asyncDepth {
		return false
	}
	r.metCalls = true
	r.draining++
	return true
}

// Drained is described at MustDrain.
func (e *Epochs) Drained() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.round.draining--
	e.beginLocked(false)
}

// advanceRoundLocked follows the publication of an epoch.
func (e *Epochs) advanceRoundLocked() {
	switch r := &e.round; {
	case !r.inFlight:
	case r.metCalls:
		r.epochs++
	default:
		e.synced.Store(r.first)
		e.round = syncRound{}
		e.syncs.raise()
	}
}
