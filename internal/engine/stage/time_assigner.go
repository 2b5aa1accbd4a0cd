package stage

import "time"

// TimeAssigner is an operator that replaces the event time of its input. It heads its stage and has one input. The rest
// of the chain and the outputs see only its watermarks, and the final one when the inputs have ended.
//
// The task asks for the watermark at the watermark interval, and when the event time of the inputs has changed. Unlike a
// source, it does not ask whenever the input is empty: that may be a pause between two batches of a backlog.
type TimeAssigner interface {
	// OnForward gives the operator the function that makes the task active and passes on a watermark within a batch. The
	// watermark may be math.MinInt64.
	OnForward(func(wm int64) error)
	// ChangeSplits takes changes between two batches. It is called only with Context.TracksSplits.
	ChangeSplits([]SplitChange)
	// Watermark returns the operator's event time and whether it is idle. input is the watermark of the inputs, and
	// inputIdle is true if all that have not ended are idle. reading is true if the task was free to read all inputs
	// since the last call, and none of their sources waits for a load.
	Watermark(input int64, inputIdle, reading bool) (wm int64, idle bool)
}

// assignerHead is the input side of a task whose first operator is a TimeAssigner.
type assignerHead struct {
	TimeAssigner
	// wm and allIdle are the event time of the inputs. changed is true until the operator has been asked about it.
	wm      int64
	allIdle bool
	changed bool
}

func (t *Task) prepareAssigner() {
	op, ok := t.Operators[0].(TimeAssigner)
	if !ok {
		return
	}
	// A restored watermark precedes the first record.
	t.assigner = &assignerHead{TimeAssigner: op, wm: t.wm, changed: true}
	op.OnForward(func(wm int64) error { return t.forwardAssigned(wm, false) })
}

// noteInputTime records a change of the inputs' event time.
func (t *Task) noteInputTime(wm int64) {
	a := t.assigner
	allIdle := true
	// The combiner as a whole takes an input without event time for one that has ended.
	for i, ended := range t.ended {
		silent := ended || t.combiner.ChannelIdle(i)
		allIdle = allIdle && silent
	}
	a.changed = a.changed || wm != a.wm || allIdle != a.allIdle
	a.wm = wm
	a.allIdle = allIdle
}

// assignsWatermarks reports whether the task has a TimeAssigner whose watermarks it passes on.
func (t *Task) assignsWatermarks() bool {
	return t.assigner != nil && !t.Batch && t.phase == phaseRunning && !t.stopped
}

// assignWatermark passes on the event time of the TimeAssigner if that is due. A stepped task must not depend on the
// real clock, so it asks in each step.
func (t *Task) assignWatermark(now time.Time) error {
	a := t.assigner
	if !a.changed && !t.Contexts[0].Stepped && now.Sub(t.lastWatermark) < t.WatermarkInterval {
		return nil
	}
	// While the task could not read, the lack of records is no silence of the input, and must not run the timeouts.
	reading := !t.backPressured && t.aligning == noBarrier && t.PausedInputs == 0
	wm, idle := a.Watermark(a.wm, a.allIdle, reading)
	a.changed = false
	t.backPressured = false
	t.lastWatermark = now
	if idle && !t.idle { // The records must precede the idle status, which flushes only the writers.
		if err := t.flush(flushChain, forced); err != nil {
			return err
		}
	}
	return t.forwardAssigned(wm, idle)
}

// forwardAssigned is eventTime, but completes the advance. That is quick, because an operator with event timers heads
// another stage.
func (t *Task) forwardAssigned(wm int64, idle bool) error {
	err := t.eventTime(wm, idle)
	for err == nil && t.advancing {
		err = t.advance()
	}
	return err
}
