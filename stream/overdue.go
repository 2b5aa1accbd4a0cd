package stream

import (
	"math"
	"slices"

	"github.com/weirstream/weir/internal/backend/heap"
	"github.com/weirstream/weir/internal/entry"
	"github.com/weirstream/weir/internal/stage"
)

// This file implements stage.Interruptible for the keyed operators. An operator is overdue
// while it has event timers at or before its watermark that have not fired yet.

// dueWatermarks holds the watermarks whose timers have not all fired yet.
type dueWatermarks struct {
	pending []int64 // ascending
	// last is the newest watermark before the final one, if known is true.
	last  int64
	known bool
}

func (d *dueWatermarks) add(wm int64) {
	d.pending = append(d.pending, wm)
	if wm < math.MaxInt64 {
		d.last, d.known = wm, true
	}
}

// reached notes that all timers up to wm have fired.
func (d *dueWatermarks) reached(wm int64) {
	d.pending = slices.DeleteFunc(d.pending, func(p int64) bool { return p <= wm })
}

func (d *dueWatermarks) overdue() bool { return len(d.pending) > 0 }

// firing returns the watermark that has made a timer due, which is what the timer would see
// in an uninterrupted advance. A periodic timer, for example, stops at the final watermark.
func (d *dueWatermarks) firing(at, newest int64) int64 {
	if i, _ := slices.BinarySearch(d.pending, at); i < len(d.pending) {
		return d.pending[i]
	}
	return newest
}

// stored returns the watermark for a snapshot.
func (d *dueWatermarks) stored() *int64 {
	if !d.known {
		return nil
	}
	return storedWatermark(d.last)
}

// fireCurrentKey fires the event timers of the current key up to and including wm.
func fireCurrentKey[K comparable](s *heap.Store[K], cur *entry.Cursor, wm int64, fire func(at int64) error) error {
	for {
		at, ok := s.NextTimer(entry.EventTime)
		if !ok || at > wm {
			return nil
		}
		cur.Timers.Delete(entry.EventTime, at)
		if err := fire(at); err != nil {
			return err
		}
	}
}

// Announce implements stage.Interruptible.
func (o *keyedOp[K, In, Out, P]) Announce(wm int64) {
	if wm <= o.ctx.wm {
		return
	}
	if o.ctx.wm = wm; o.eventTimers {
		o.watermarks.add(wm)
	}
}

// Overdue implements stage.Interruptible.
func (o *keyedOp[K, In, Out, P]) Overdue() (wm int64, overdue bool) {
	return o.ctx.wm, o.watermarks.overdue()
}

// fireOverdue fires the overdue timers of the keys of a bound batch.
func (o *keyedOp[K, In, Out, P]) fireOverdue(records int) (err error) {
	o.ctx.domain = EventTime
	o.guard.begin(&o.cur, entry.EventTime, o.ctx.wm)
	for i := 0; i < records && err == nil; i++ {
		o.store.Seek(i)
		err = fireCurrentKey(o.store, &o.cur, o.ctx.wm, o.fire)
	}
	o.guard.end(&o.cur, true)
	return err
}

// Announce implements stage.Interruptible.
func (o *aggregateOp[K, In, Acc, Mid, Out]) Announce(wm int64) { o.wm, o.overdue = max(o.wm, wm), true }

// Overdue implements stage.Interruptible.
func (o *aggregateOp[K, In, Acc, Mid, Out]) Overdue() (wm int64, overdue bool) {
	return o.wm, o.overdue
}

// fireOverdue fires the overdue windows of the keys that have a late record in a bound
// batch. A record after the watermark is in no overdue window, so its key can wait.
func (o *aggregateOp[K, In, Acc, Mid, Out]) fireOverdue(b *stage.KeyedRows[K, In]) error {
	for i, ts := range b.Times {
		if ts > o.wm {
			continue
		}
		o.store.Seek(i)
		if err := fireCurrentKey(o.store, &o.cur, o.wm, o.fire); err != nil {
			return err
		}
	}
	return nil
}

// storedWatermark returns a watermark for a snapshot, or nil for the initial and the final one.
func storedWatermark(wm int64) *int64 {
	if wm == math.MinInt64 || wm == math.MaxInt64 {
		return nil
	}
	return &wm
}
