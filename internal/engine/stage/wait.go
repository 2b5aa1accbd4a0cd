package stage

import "time"

// wait sleeps until woken, or until a timer is due.
func (t *Task) wait(o outcome) {
	now := time.Now()
	counter := t.Utilization.counter(o)
	t.Utilization.begin(counter, now)
	t.Utilization.Busy.Add(int64(now.Sub(t.last)))
	t.timer.Reset(t.maxSleep(o))
	t.Utilization.Waiting.Store(true)
	defer t.Utilization.Waiting.Store(false)
	t.sleep()
	t.Waker.CancelWait()
	if o == noInput {
		t.gatherInput()
	}
	t.last = time.Now()
	if o == noInput && !t.lingering && (t.isWide() || len(t.Inputs) >= wideQueues) { // The task has flushed before the wait, so no record has waited.
		t.lastFlush = t.last
	}
	waited := int64(t.last.Sub(now))
	t.Utilization.begin(&t.Utilization.Busy, t.last)
	counter.Add(waited)
	if o == pending {
		return // The task is the bottleneck, and its pace must reflect the calls.
	}
	if o == full {
		t.held = true
		t.hold.waited(time.Duration(waited), t.last)
	}
	if o == noInput || !t.throttled() {
		t.pacer.skip(time.Duration(waited))
		if o == full && t.pacer.PollLimit() < batchMax {
			// The consumer wants larger batches. A buffer timeout that has run out during
			// the wait would send it the result of one small step.
			t.lastFlush = t.last
		}
	}
}

// sleep blocks until the Waker or the timer ends the wait.
func (t *Task) sleep() {
	for {
		select {
		case <-t.Waker.C:
			return
		case <-t.timer.C:
			return
		case <-t.observe:
			t.observeSource()
		}
	}
}

// throttled reports whether a consumer's cost per record has caused the last wait for
// room. Otherwise the queues were full of small batches, and larger batches would
// pass in the same time.
func (t *Task) throttled() (throttled bool) {
	for _, w := range t.Outputs {
		throttled = w.Throttled() || throttled
	}
	return throttled
}

// maxSleep returns how long the task may sleep if it is not woken. No timer fires while an output
// is full.
func (t *Task) maxSleep(o outcome) time.Duration {
	d := time.Hour
	if len(t.deferred) > 0 { // Source.PrepareStop gives up after some time.
		d = paceWindow
	}
	if o == full || t.outputClosed() {
		return d
	}
	if t.source != nil {
		d = min(d, max(t.WatermarkInterval, time.Millisecond))
	}
	if t.lingering {
		d = min(d, t.BufferTimeout-time.Since(t.lastFlush))
	}
	if t.hold.active() {
		d = min(d, time.Until(t.hold.until))
	}
	if t.async != nil {
		d = t.asyncSleep(d)
	}
	if t.Batch {
		return d
	}
	wall := t.Now()
	for _, op := range t.Operators {
		if at, ok := op.NextProcessingTime(); ok && at < wall+d.Milliseconds() {
			d = time.Duration(max(at, wall)-wall) * time.Millisecond
		}
	}
	return d
}
