package stage

import (
	"slices"
	"time"
)

// mergeQueued extends b, which the task has taken from the input first, by queued batches, up to the size of a step. A
// task that has fallen behind thus gets large batches, however small those of its producers are. The inputs of the same
// port take turns, and each keeps its order.
func (t *Task) mergeQueued(first int, b *Rows, now time.Time) *Rows {
	if t.pacer == nil || t.async != nil || b.Layout.Partials {
		return b
	}
	port := t.port(first)
	limit := min(t.pacer.mergeLimit(), BatchLimit(b.Layout.Records))
	for took := true; took; {
		took = false
		for i := range t.ready.round(t.inputAfter(first)) {
			if b.Len() >= limit {
				return b
			}
			// A batch goes to one receiver, and no record may pass a barrier.
			if t.blocked[i] || t.port(i) != port {
				continue
			}
			if t.Splits != nil && i != first { // A batch has the records of one split.
				continue
			}
			e, ok := t.poll(i)
			if !ok {
				continue
			}
			more, _ := e.Batch.(*Rows)
			switch {
			case t.mayDefer(i, e):
				t.deferWatermark(i, e, now)
				took = true
			case more == nil:
				// A control element ends the records of its own input. The other inputs may have more.
				t.kept[i] = keptElement{e, true}
			case !t.mayMerge(b, more, limit):
				t.kept[i] = keptElement{e, true}
				return b
			default:
				b = t.takeRecords(b, i, e, limit)
				took = true
			}
		}
	}
	return b
}

// mayMerge reports whether b may be extended by records of more, up to limit.
func (t *Task) mayMerge(b, more *Rows, limit int) bool {
	// Splitting a batch costs a copy, which pays only before a costly call; see costlyCall.
	if b.Len()+more.Len() > limit && !t.pacer.fillsBatches() {
		return false
	}
	return !more.Layout.Partials && more.Layout.equals(b.Layout) && t.passesWatermark(more)
}

// takeRecords extends b by the records of an input's element, up to limit, and keeps the rest as the input's next element.
func (t *Task) takeRecords(b *Rows, input int, e Element, limit int) *Rows {
	free := t.merged[t.port(input)]
	if free == nil || !free.layout.equals(b.Layout) {
		free = freeListUpTo(b.Layout, BatchLimit(b.Layout.Records))
		t.merged[t.port(input)] = free
	}
	more := e.Batch.(*Rows)
	n := min(more.Len(), limit-b.Len())
	if b.Len()+n > b.Vals.Cap {
		b = free.reserve(b, limit-b.Len()) // Doubling would copy the first records several times.
	}
	b.addAll(more, 0, n)
	if left := more.Len() - n; left > 0 {
		rest := free.take(left)
		rest.addAll(more, n, left)
		e.Batch = rest
		t.kept[input] = keptElement{e, true}
	} else {
		// The element bypasses receive. One that has a rest stays counted until that rest is taken.
		t.Epoch.Member.Received()
	}
	more.Recycle()
	return b
}

// port is 1 for an input that leads to the second input of the first operator, and otherwise 0.
func (t *Task) port(input int) int {
	if input < len(t.Second) && t.Second[input] {
		return 1
	}
	return 0
}

// inputAfter returns the input whose turn follows that of i.
func (t *Task) inputAfter(i int) int {
	if i+1 == len(t.Inputs) {
		return 0
	}
	return i + 1
}

// mayDefer reports whether e is a watermark that may wait while the task takes further records. That needs a second
// active producer on the same port, because a delay of that producer would have the same effect. Behind a single
// producer, records and timers thus always keep their order.
func (t *Task) mayDefer(input int, e Element) bool { return e.mayWait() && t.mayDeferFrom(input) }

// mayDeferFrom is mayDefer for all watermarks of an input except the final one.
func (t *Task) mayDeferFrom(input int) bool {
	if t.async != nil || !t.mayDelay() {
		return false
	}
	for i := t.inputAfter(input); i != input; i = t.inputAfter(i) {
		if t.port(i) == t.port(input) && t.combiner.Active(i) {
			return true
		}
	}
	return false
}

// deferWatermark takes a watermark that pollInputs applies later: when the inputs are empty, before an element that must
// not pass it, or after the buffer timeout.
func (t *Task) deferWatermark(input int, e Element, now time.Time) {
	t.rejoiners[input].observe(t.Inputs[input], e, t.combiner.Watermark())
	t.inputTimeChanged = true
	advanced := t.combiner.Advance(input, e.Time)
	if advanced {
		t.flushing.deferWatermark(now)
	}
}

// passesWatermark reports whether the task may process b before the deferred watermark, if there is one. A late record
// must stay late. Partial aggregates never contain one.
func (t *Task) passesWatermark(b *Rows) bool {
	if !t.flushing.defersWatermark() || b.Layout.Partials {
		return true
	}
	wm := t.combiner.Watermark()
	return !slices.ContainsFunc(b.Times, func(at int64) bool { return at <= wm })
}
