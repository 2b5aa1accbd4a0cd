package stage

// aligner decides when a barrier has arrived on all channels of a subtask. It does no I/O; the task
// acts on its verdicts.
type aligner struct {
	channels int
	// last is the id of the newest complete barrier. Older barriers are complete or aborted.
	last int64
	// seen holds, for each incomplete barrier, the channels that have delivered it.
	seen map[int64][]bool
	// aborted holds the ids of aborted barriers that some channels may still deliver.
	aborted map[int64]bool
}

// verdict is what to do about a barrier.
type verdict struct {
	// done is true if the barrier has arrived on all channels.
	done bool
	// block is true if this channel must not be read until the barrier is complete.
	block bool
	// unblock is true if all blocked channels must be unblocked first.
	unblock bool
}

func newAligner(channels int) *aligner {
	return &aligner{channels: channels, seen: map[int64][]bool{}, aborted: map[int64]bool{}}
}

// barrier records that a barrier has arrived on a channel. Each channel delivers barriers in order,
// so an older barrier that this channel has skipped was aborted upstream. The notification of that
// abort may arrive later.
func (a *aligner) barrier(ch int, b *Barrier) verdict {
	// The checkpoint was aborted while its barrier was on its way. A block for it might never end.
	if a.isResolved(b.ID) {
		return verdict{}
	}
	unblock := a.abortSkipped(ch, b.ID)
	s := a.seen[b.ID]
	if s == nil {
		s = make([]bool, a.channels)
		a.seen[b.ID] = s
	}
	s[ch] = true
	for _, ok := range s {
		if !ok {
			return verdict{block: !b.AtLeastOnce, unblock: unblock}
		}
	}
	// last now resolves this barrier and all older ones, so their entries are no longer needed.
	a.last = b.ID
	for id := range a.seen {
		if id <= b.ID {
			delete(a.seen, id)
		}
	}
	for id := range a.aborted {
		if id <= b.ID {
			delete(a.aborted, id)
		}
	}
	return verdict{done: true, unblock: unblock}
}

// isResolved reports whether a barrier is complete or aborted.
func (a *aligner) isResolved(id int64) bool { return id <= a.last || a.aborted[id] }

// awaits reports whether a channel has yet to deliver a barrier.
func (a *aligner) awaits(ch int, id int64) bool {
	delivered := a.seen[id] != nil && a.seen[id][ch]
	return !a.isResolved(id) && !delivered
}

// abortSkipped aborts the barriers before id that ch has skipped, and reports whether there were any.
func (a *aligner) abortSkipped(ch int, id int64) (any bool) {
	for older, seen := range a.seen {
		if older < id && !seen[ch] {
			a.abort(older)
			any = true
		}
	}
	return any
}

// abort drops a barrier. Later deliveries of it are ignored.
func (a *aligner) abort(id int64) {
	if id > a.last {
		delete(a.seen, id)
		a.aborted[id] = true
	}
}
