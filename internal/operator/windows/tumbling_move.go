package windows

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// LogSize implements operator.ByTime. Windows have no logs, but their Go values are outside the arena.
func (o *paneOp) LogSize() (records, outside int) {
	outside, _ = o.tumbling.measureValues()
	return 0, outside
}

// InspectStore implements operator.ByTime. A window with slices in the store must not get a table.
func (o *paneOp) InspectStore() error {
	o.tumbling.stored.AddAll(o.panes.Loaded())
	return nil
}

// MoveToStore implements operator.ByTime. If a window has begun to fire, its remaining keys get overdue timers.
func (o *paneOp) MoveToStore() error {
	w := o.tumbling
	for _, t := range w.spare {
		o.CloseSideStore(t.SideStore)
	}
	var timers []int64
	for _, t := range w.open {
		w.stored.Add(t.span.Start)
		err := o.VisitSideStore(t.SideStore, func(from entry.Ptr) error {
			if err := o.copyAccumulator(o.panes.At(t.span.Start), t, from); err != nil {
				return err
			}
			o.panes.Keep()
			timers = o.scheduleMoved(t.span.MaxTimestamp(), timers)
			return nil
		})
		if err != nil {
			return o.Fail(err)
		}
		o.CloseSideStore(t.SideStore)
		t.clearValues()
	}
	w.open, w.spare = nil, nil
	return nil
}

// copyAccumulator sets a new accumulator of the store to that of an entry of a table.
func (o *paneOp) copyAccumulator(to erased.Ref, t *windowTable, from entry.Ptr) (err error) {
	if t.values != nil {
		encoded := erased.As[[]byte](to)
		*encoded, err = o.agg.encodeValue(*encoded, t.values, *handleAt(&t.field, from), o.tumbling.acc)
		return err
	}
	size := t.field.Size
	copy(unsafe.Slice((*byte)(to.Raw(o.agg.acc)), size), unsafe.Slice((*byte)(t.field.At(from)), size))
	return nil
}

// scheduleMoved makes a further window of the current key fire, which is due at a time. It returns the empty
// slice buffer, or a larger one, for the next call.
func (o *paneOp) scheduleMoved(due int64, buffer []int64) []int64 {
	first, ok := o.NextTimer(entry.EventTime)
	if !ok || o.marks == nil {
		o.Schedule(entry.EventTime, due)
		return buffer
	}
	later := o.LaterTimers(entry.EventTime)
	timers := append(slices.Grow(buffer, 1+later.Len), first)
	for i := range later.Len {
		timers = append(timers, later.At(i))
	}
	for _, at := range timers {
		o.Cursor.Timers.Delete(entry.EventTime, at)
	}
	timers = general.AddTimer(timers, due)
	for _, at := range timers {
		o.SetTimer(entry.EventTime, at)
	}
	return timers[:0]
}

// noteStored records that the windows of these event times are in the store, so that they never get a table.
func (o *paneOp) noteStored(times []int64) {
	var last window.Span
	for _, ts := range times {
		if last.Contains(ts) {
			continue
		}
		if span, ok := o.panes.Locate(ts); ok {
			o.tumbling.stored.Add(span.Start)
			last = span
		}
	}
}
