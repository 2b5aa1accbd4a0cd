package stage

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
)

// pollSource emits at most one batch of the source, and then its watermark if that is due.
func (t *Task) pollSource(now time.Time) (outcome, error) {
	if t.outputClosed() {
		return noInput, nil
	}
	if t.Gate.isClosed() && !t.source.Pending() { // A barrier waits for the pending records.
		return full, nil
	}
	t.unpause() // Unpaused must precede the first records.
	st, forward, err := t.source.Poll()
	if err != nil {
		return worked, err
	}
	t.observeSource()
	if t.isWide() && t.mayDelay() {
		t.flushing.polledWide(t.pacer.step.handled, now)
	}
	if st == connector.End {
		// Unlike a drain, the end of the source completes its load and its backlog.
		t.ends.load.advance(arrived)
		t.endSourceBacklog()
		t.passReadUntil(math.MaxInt64)
		return worked, t.beginClosing()
	}
	// A source that runs empty sends its watermark at once, so that results do not wait for the interval. A lingering
	// source is probably between two fetches, and a watermark would flush the batches that it is still filling.
	aboutToWait := st == connector.Nothing && !t.flushing.lingers
	watermarkIsDue := forward || aboutToWait || now.Sub(t.lastWatermark) >= t.WatermarkInterval
	if watermarkIsDue && !t.Batch {
		if err := t.sourceWatermark(now); err != nil {
			return worked, err
		}
	} else if wm, advanced := t.source.Released(); advanced {
		// If this waited for the subtask's own interval, event time would trail by two intervals instead of one.
		if err := t.eventTime(wm, t.idleNext); err != nil {
			return worked, err
		}
	}
	// The watermark may have begun an advance, which must continue without a wait.
	ranEmpty := st == connector.Nothing || st == connector.Held
	if ranEmpty && !t.advancing {
		t.askReadUntil()
		return noInput, nil
	}
	return worked, nil
}

func (t *Task) sourceWatermark(now time.Time) error {
	t.lastWatermark = now
	wm, idle := t.source.Watermark(now.Sub(t.start).Milliseconds(), t.backPressured)
	t.backPressured = false
	return t.eventTime(wm, idle)
}

// eventTime forwards a change of event time, in this order: active status, watermark, idle status.
func (t *Task) eventTime(wm int64, idle bool) error {
	if t.phase != phaseRunning { // The last advance has begun, and no status may follow End.
		return nil
	}
	t.idleNext = idle
	if t.idle && !idle {
		t.setIdle(false)
	}
	if wm > t.wm {
		return t.beginAdvance(wm)
	}
	// During an advance, the idle status waits in idleNext.
	if idle && !t.idle && !t.advancing {
		t.setIdle(true)
	}
	return nil
}

// becomeActive ends the idle status, if the task has it.
func (t *Task) becomeActive() {
	t.idleNext = false
	if t.idle && !t.outputClosed() {
		t.setIdle(false)
	}
}

func (t *Task) setIdle(idle bool) {
	t.idle = idle
	if idle {
		t.setAsleep(true)
		t.sendNotices()
		t.control(Element{Kind: Idle})
	} else {
		t.control(Element{Kind: Active})
		t.setAsleep(false)
	}
}

// control sends an element to all outputs.
func (t *Task) control(e Element) {
	for _, w := range t.Outputs {
		w.Control(e)
	}
}

// pollInputs processes the next element of the inputs, or the deferred watermark.
func (t *Task) pollInputs(now time.Time) (outcome, error) {
	// Inputs that never run empty must not defer a watermark beyond the buffer timeout.
	if t.flushing.watermarkIsDue(now) {
		return worked, t.inputTime()
	}
	took := t.takeWatermarks(now)
	for i := range t.ready.round(t.next) {
		if t.blocked[i] {
			continue
		}
		e, ok := t.poll(i)
		if !ok {
			continue
		}
		t.next = t.inputAfter(i)
		b, _ := e.Batch.(*Rows)
		switch {
		case t.mayDefer(i, e):
			t.deferWatermark(i, e, now)
			return worked, nil
		case b != nil && t.passesWatermark(b):
			e.Batch = t.mergeQueued(i, b, now)
		case t.flushing.defersWatermark():
			// The element is a control element or has a late record, so the deferred watermark must take effect first.
			t.kept[i] = keptElement{e, true}
			t.next = i // The input keeps its turn, or the watermarks of the others could always precede it.
			return worked, t.inputTime()
		}
		return worked, t.receive(i, e)
	}
	if t.flushing.defersWatermark() { // The inputs are empty, so there are no more records to merge.
		return worked, t.inputTime()
	}
	if took { // The task must publish the watermarks that it awaits now.
		return worked, nil
	}
	return noInput, nil
}

// receive processes one element of the input ch.
func (t *Task) receive(ch int, e Element) error {
	t.Epoch.Member.Received()
	t.rejoiners[ch].observe(t.Inputs[ch], e, t.combiner.Watermark())
	switch e.Kind {
	case Data:
		t.sendNotices() // Later tasks must learn that a source has woken up before they get its records.
		if err := t.switchSplit(ch); err != nil {
			return err
		}
		if t.advancing || t.async != nil { // The pace of an Asynchronous operator is that of its results.
			t.pacer.readAhead(e.Batch.Len())
		} else {
			t.pacer.Handled(e.Batch.Len())
		}
		current := &t.Contexts[0].Current
		current.Batch, _ = e.Batch.(*Rows)
		current.Index = NoRecord
		t.pacer.sample(current.Batch)
		err := e.Batch.DeliverTo(t.heads[ch])
		current.Batch = nil
		e.Batch.Recycle()
		return err
	case Watermark:
		t.combiner.Advance(ch, e.Time)
		return t.inputTime()
	case Idle:
		t.combiner.SetIdle(ch, true)
		return t.inputTime()
	case Active:
		// This precedes SetIdle, after which the combiner is no longer idle.
		if t.combiner.Idle() {
			t.beginGrace()
		}
		t.combiner.SetIdle(ch, false)
		return t.inputTime()
	case Notices:
		t.notices.unsent = t.combiner.Notify(ch, *e.Notices, t.notices.unsent)
		return t.inputTime()
	case BacklogEnd:
		t.catchUp.backlogTime = max(t.catchUp.backlogTime, e.Time)
		t.receiveEnd(ch, e.Kind)
	case Loaded, Drained:
		t.receiveEnd(ch, e.Kind)
	case ReadUntil:
		t.receiveReadUntil(ch, e.Time)
	case Splits:
		return t.receiveSplits(ch, *e.Splits)
	case Unpaused:
		t.unpause()
	case Withdrawn:
		if t.assigner == nil { // The watermark of an assigner does not depend on those of its inputs.
			t.withdrawRestoredTime()
		}
	case End:
		t.receiveEnd(ch, End)
		t.ended[ch] = true
		if t.allEnded() {
			if t.async != nil {
				// emitResults ends the input once the operator has emitted all its results.
				t.async.ended = true
				return nil
			}
			if t.endAware != nil {
				t.endAware.InputsEnded()
			}
			t.releaseTimers() // A drain has ended the load early.
			// Nothing holds back the final watermark beyond the end of the inputs.
			t.finalPending = false
			return t.beginClosing()
		}
		// An input that has ended must not hold back the others.
		t.combiner.Advance(ch, math.MaxInt64)
		return t.inputTime()
	case CheckpointBarrier:
		v := t.align.barrier(ch, e.Barrier)
		// This precedes the block, because it unblocks all inputs, including ch.
		if v.unblock {
			t.unblock()
		}
		if v.block {
			t.blocked[ch] = true
			t.aligning = e.Barrier.ID
		}
		if v.done {
			return t.barrier(e.Barrier)
		}
	}
	return nil
}

// inputTime applies a change of the inputs' combined event time.
func (t *Task) inputTime() error {
	t.flushing.watermarkApplied()
	t.inputTimeChanged = true
	wm, idle := t.combiner.Watermark(), t.combiner.Idle()
	// These two kinds of operators give the task its event time. They only learn that of the inputs here.
	if t.async != nil {
		t.fence(wm, idle)
		return nil
	}
	if t.assigner != nil {
		t.noteInputTime(wm)
		return nil
	}
	wm = t.delayed(wm)
	// The final watermark can precede the end of the inputs, as from a source without event time. It would make the
	// results of waiting records and of held timers late, so releaseFinalWatermark decides when it passes.
	isFinal := wm > t.wm && wm == math.MaxInt64
	if isFinal && t.mayHoldFinalWatermark() {
		wm = t.beforeFinalWatermark()
		t.finalPending = true
	}
	return t.eventTime(wm, idle)
}

// delayed applies graph.Node.InputDelay to a watermark of the inputs.
func (t *Task) delayed(wm int64) int64 {
	if t.Head == nil || wm == math.MaxInt64 {
		return wm
	}
	return max(wm, math.MinInt64+t.Head.InputDelay) - t.Head.InputDelay
}

// beforeFinalWatermark returns the event time while the final watermark is held back. It includes the
// first operator's restored watermark, because the sources that had sent it may have ended and then do
// not send it again. Batch mode has no watermark but the final one.
func (t *Task) beforeFinalWatermark() int64 {
	if t.interruptible == nil || t.Batch {
		return t.wm
	}
	restored, _ := t.interruptible.Overdue()
	return max(t.wm, restored)
}

// allEnded reports whether every input has ended.
func (t *Task) allEnded() bool { return !slices.Contains(t.ended, false) }
