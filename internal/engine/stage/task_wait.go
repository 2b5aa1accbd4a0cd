package stage

import (
	"math"
	"time"
)

// noLimit is the length of a sleep that only the Waker ends.
const noLimit time.Duration = math.MaxInt64

// prepareWait announces the wait that follows a step with the outcome o.
func (t *Task) prepareWait(o outcome) {
	if o == full {
		t.Waker.prepareWaitForRoom()
		return
	}
	// The masks must be stored before the wait is announced; see readySet.
	t.publishAwaited()
	t.Waker.PrepareWait()
}

// wait sleeps until woken, or until a timer is due.
func (t *Task) wait(o outcome) {
	now := time.Now()
	counter := t.Utilization.counter(o)
	t.Utilization.begin(counter, now)
	t.Utilization.Busy.Add(int64(now.Sub(t.last)))
	limit := t.maxSleep(o)
	t.Utilization.Waiting.Store(true)
	defer t.Utilization.Waiting.Store(false)
	t.sleep(limit)
	t.Waker.CancelWait()
	t.last = time.Now()
	waited := t.last.Sub(now)
	t.Utilization.begin(&t.Utilization.Busy, t.last)
	counter.Add(int64(waited))
	t.pacer.waited(o, waited)
	if o == full {
		t.backPressured = true
		t.flushing.waitedForRoom(waited, t.last)
	}
}

// sleep blocks until the Waker or the timer ends the wait.
func (t *Task) sleep(limit time.Duration) {
	if limit == noLimit && t.observe == nil { // A timer and a select cost more than the rest of a wait.
		<-t.Waker.C
		return
	}
	t.timer.Reset(limit)
	for {
		select {
		case <-t.Waker.C:
			return
		case <-t.timer.C:
			return
		// The sleep goes on afterwards; see the field observe.
		case <-t.observe:
			t.observeSource()
		}
	}
}

// maxSleep returns how long the task may sleep if it is not woken. No timer fires while an output
// is full.
func (t *Task) maxSleep(o outcome) time.Duration {
	d := noLimit
	if len(t.deferred) > 0 { // Source.PrepareStop gives up after some time.
		d = maxYield
	}
	if o == full || t.outputClosed() {
		return d
	}
	// A source without records must still be asked for its watermark, or it could not fall idle.
	if t.source != nil {
		d = min(d, max(t.WatermarkInterval, time.Millisecond))
	}
	if t.assignsWatermarks() {
		d = min(d, max(t.WatermarkInterval-time.Since(t.lastWatermark), time.Millisecond))
	}
	if due := t.flushing.deadline(); !due.IsZero() {
		d = min(d, time.Until(due))
	}
	if !t.graceEnds.IsZero() {
		d = min(d, time.Until(t.graceEnds))
	}
	if t.async != nil {
		d = t.asyncSleep(d)
	}
	// Processing-time timers do not fire in batch mode, so a due one would make the task spin.
	if t.Batch {
		return d
	}
	for i := range t.Operators {
		at, ok := t.nextProcessingTime(i)
		if !ok {
			continue
		}
		d = min(d, time.Hour) // The wall clock may be set, and the time to a distant timer may overflow.
		if wall := t.Now(); at < wall+d.Milliseconds() {
			d = time.Duration(max(at, wall)-wall) * time.Millisecond
		}
	}
	return d
}
