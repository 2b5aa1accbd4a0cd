package stage

import "time"

// Each producer sends each watermark to all its consumers, but the event time of a consumer follows only its lowest
// inputs. With 16 inputs at 12:00, the first 15 watermarks of 12:01 change nothing. They wait in the slots of their
// queues, and the sixteenth wakes the task. The watermarks of an input that is ahead of the others never wake it.
//
//   - A watermark waits only while the task's event time cannot advance. Everything that follows event time is
//     therefore as prompt as if each watermark woke the task: its timers, its functions, its metrics and all later
//     tasks.
//   - A task that is awake takes the waiting watermarks before any other element. An idle status thus does not overtake
//     them, which would make their inputs seem to have moved on without the idle input.
//   - A later watermark replaces one that waits. Only those watermarks wait that the task itself may defer and merge.
//   - The first and the final watermark of an input do not wait, and neither do those of an input that is catching up.

// takeWatermarks collects the inputs that have something, and defers the watermarks that may have waited. It reports
// whether it has taken any.
func (t *Task) takeWatermarks(now time.Time) (took bool) {
	t.ready.collect(func(i int) (handled bool) {
		// The watermark must not overtake a barrier or a kept element of its input. pollInputs reads it in its turn.
		if t.blocked[i] || t.kept[i].ok || !t.mayDeferFrom(i) {
			return false
		}
		e, ok := t.ready.takeWaiting(i)
		if !ok { // The queue has reclaimed the watermark, which is then its first element.
			e, ok = t.poll(i)
			t.kept[i] = keptElement{e, ok && !e.mayWait()}
		}
		if !ok || !e.mayWait() {
			return false
		}
		t.deferWatermark(i, e, now)
		took = true
		return true
	})
	return took
}

// publishAwaited tells the queues which watermarks the task needs. It precedes each wait for input.
func (t *Task) publishAwaited() {
	if !t.inputTimeChanged {
		return
	}
	t.inputTimeChanged = false
	for w := range t.ready.shared {
		var quiet, awaited uint64
		for i := w * 64; i < min(w*64+64, len(t.Inputs)); i++ {
			// The producer of an input that is catching up waits for the confirmation that its watermark causes.
			if t.combiner.IsSteady(i) && !t.rejoiners[i].catchingUp && t.mayDeferFrom(i) {
				quiet |= bitOf(i)
			}
			if t.combiner.Holds(i) {
				awaited |= bitOf(i)
			}
		}
		t.ready.shared[w].quiet.Store(quiet)
		t.ready.shared[w].awaited.Store(awaited)
	}
}
