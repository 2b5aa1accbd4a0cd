package stage

import (
	"cmp"
	"time"
)

// trigger sends a barrier from a source. It follows the epoch in flight, as it does in all other sources.
func (t *Task) trigger(b *Barrier) error {
	// No epoch is closed from here on, so the barrier has the same epoch at all sources.
	t.Epoch.Feed.BeginCheckpoint()
	if _, err := t.endDueEpoch(); err != nil {
		return err
	}
	return t.barrier(b)
}

// barrier takes the task's snapshot. It flushes the records that precede the barrier, forwards the
// barrier, and then freezes the state.
func (t *Task) barrier(b *Barrier) error {
	begin := time.Now()
	if _, err := t.passLoaded(); err != nil { // The last poll of a source may have completed its load.
		return err
	}
	err := t.each(func(op Operator) error {
		if aware, ok := op.(IdleAware); ok {
			aware.SetIdle(t.idle && !t.advancing) // Due timers can still emit results.
		}
		// The flush passes what the operator emits here to the next operator, before that one prepares its snapshot.
		if err := op.PrepareSnapshot(b); err != nil {
			return err
		}
		return op.Flush()
	})
	if err != nil {
		return err
	}
	t.Epoch.Feed.Checkpoint(b.ID, t.ends.loaded())
	if err := t.Epoch.Table.Checkpoint(b.ID); err != nil {
		return t.tableError(err)
	}
	// All output before the barrier is complete, so the consumers need not wait for the freeze.
	for _, w := range t.Outputs {
		w.Control(Element{Kind: CheckpointBarrier, Barrier: b})
	}
	if t.reads != nil {
		t.reads.Barrier(t.reads.subtask, b.ID)
	}
	parts, err := t.freeze(b)
	if err != nil {
		return err
	}
	// A later barrier does not undo a stop.
	t.stopped = t.stopped || b.Stop
	t.unblock()
	took := time.Since(begin)
	t.Utilization.BarrierMax.Store(max(t.Utilization.BarrierMax.Load(), int64(took)))
	t.Host.Snapshot(t.ID, b, parts, took)
	return nil
}

// freeze collects the operators' parts. If an operator fails or panics, freeze releases all parts,
// because they hold state memory.
func (t *Task) freeze(b *Barrier) ([]Part, error) {
	parts := make([]Part, 0, len(t.Operators))
	complete := false
	defer func() {
		if !complete {
			releaseParts(parts)
		}
	}()
	for i, op := range t.Operators {
		p, err := op.Snapshot(b)
		p.Operator = t.Contexts[i].Operator
		p.Ended = t.phase == phaseDone || t.Contexts[i].EndedBeforeRestore()
		p.Table = t.Contexts[i].Table.atBarrier()
		// An operator may set Interrupted because it has passed the final watermark. Ended replaces that mark.
		p.Interrupted = p.Interrupted && t.phase != phaseDone
		// An idle subtask does not hold back the next stage, so its watermark must not limit that of a restore.
		isAsync := i == 0 && t.async != nil
		if isAsync && t.idle {
			p.Watermark = nil
			p.Interrupted = true
		}
		// As with the watermarks of operators, the records of a later run must not be late.
		if t.phase != phaseRunning {
			p.EventTime = nil
		}
		if p.Published != nil {
			p.Published.Idle = t.idle
		}
		// This precedes the check of the error, so that the part of the failed operator is released too.
		parts = append(parts, p)
		if err := cmp.Or(err, t.aborted); err != nil {
			return nil, err
		}
	}
	complete = true
	return parts, nil
}

func releaseParts(parts []Part) {
	for _, p := range parts {
		if p.Keyed != nil {
			p.Keyed.Release()
		}
	}
}

// unblock reads all inputs again.
func (t *Task) unblock() {
	t.aligning = noBarrier
	clear(t.blocked)
}

// handleMessages handles the control messages of the host. If one must wait, so do the later ones: a split that is
// assigned after a barrier must not be in the reader's snapshot. Only the completion of an earlier checkpoint overtakes,
// because a queue is waiting for its acknowledgments.
func (t *Task) handleMessages() error {
	ls := append(t.deferred, t.mail.take()...)
	t.deferred = nil
	for _, l := range ls {
		mayOvertake := l.complete != 0
		waits := false
		if !mayOvertake {
			waits = len(t.deferred) > 0 || t.mustWait(l)
		}
		if waits {
			t.deferred = append(t.deferred, l)
		} else if err := t.handleMessage(l); err != nil {
			return err
		}
	}
	return nil
}

// mustWait reports whether the source has to emit something before the task can handle a message.
func (t *Task) mustWait(l message) bool {
	// Only these two messages cut the output of a source. No other task receives them, so t.source is not nil.
	if l.trigger == nil && !l.drain {
		return false
	}
	// A reader of a queue must first emit the records that it has accepted. That is possible only while it is polled.
	stops := l.drain || l.trigger.Stop
	isPolled := t.phase == phaseRunning && !t.stopped
	if stops && isPolled && !t.source.PrepareStop() {
		return true
	}
	// The position of the reader is already after the pending records, so they must precede the barrier or the end.
	if t.source.Pending() {
		return true
	}
	return l.drain && t.advancing
}

func (t *Task) handleMessage(l message) error {
	switch {
	case l.trigger != nil:
		return t.trigger(l.trigger)
	case l.expect != 0:
		t.expect(l.expect)
		return nil
	case l.event != nil:
		return t.source.Event(*l.event)
	case l.read != nil:
		l.read()
		return nil
	case l.call != nil:
		return l.call()
	case l.drain:
		return t.drain()
	case l.aborted != 0:
		t.align.abort(l.aborted)
		// The inputs may be blocked for another barrier, whose alignment must go on.
		if t.aligning == l.aborted {
			t.unblock()
		}
	}
	// Only the notifications complete, aborted and committed get here, and at most one of their ids is not 0.
	if id := max(l.complete, l.aborted); t.reads != nil && id != 0 {
		t.reads.Ended(id, l.complete != 0)
	}
	for _, op := range t.Operators {
		var err error
		switch {
		case l.complete != 0:
			err = op.CheckpointComplete(l.complete)
		case l.aborted != 0:
			err = op.CheckpointAborted(l.aborted)
		case l.committed != 0:
			err = op.Committed(l.committed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// completeAtEnd tells the source of a task that is ending about the last completed checkpoint, if it has not
// learned of it. A job ends right after its final snapshot, whose records the source must still acknowledge.
func (t *Task) completeAtEnd() {
	var id int64
	for _, l := range append(t.deferred, t.mail.take()...) {
		id = max(id, l.complete)
	}
	if t.source == nil || id == 0 {
		return
	}
	if err := t.source.CheckpointComplete(id); err != nil {
		t.Contexts[0].Logger.Warn("notifying the source of the last checkpoint", "error", err)
	}
}

// drain ends the input of a source as if the source had no more records.
func (t *Task) drain() error {
	if t.phase != phaseRunning || t.stopped {
		return nil
	}
	// Otherwise the drain would mark the tables as partial, although they were whole in the restored snapshot.
	if t.Contexts[0].LoadedBeforeRestore() {
		t.ends.load.advance(arrived)
	}
	return t.beginClosing()
}
