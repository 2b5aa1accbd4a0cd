package stream

import (
	"fmt"
	"math"
	"reflect"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/pane"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// aggregateOp is the operator of Aggregate for tumbling and sliding event-time windows with the
// default trigger. It keeps the slices of a key's windows in the key's entry, and one timer per key:
// for the next window to fire or slice to expire. See windowing.Marks for the exception.
type aggregateOp[K comparable, In, Acc, Mid, Out any] struct {
	operator.Keyed[K]
	operator.Outputs[Out]
	spec *aggregateSpec[K, In, Acc, Mid, Out]
	// late is nil without the option LateTo.
	late     *stage.Emitter[In]
	drops    windowDrops
	windows  window.Assigner
	lateness int64 // in milliseconds
	expired  windowing.Expiry
	panes    *pane.Store[Acc]
	// detach is true if a result could point into the accumulator.
	detach bool
	// skips is true if the aggregator can ignore values.
	skips bool

	// If located is true, slice is the start of the previous record's slice, and expiry is
	// the watermark from which a record of that slice is too late for all its windows.
	// firstDue is the time at which the first of those windows fires. Only marks need it.
	slice, expiry, firstDue int64
	located                 bool
	// onTime is empty, or a slice whose records are not too late and make no window fire again at
	// the watermark of the current batch.
	onTime window.Span
	// onTimeDue is the value of firstDue for onTime.
	onTimeDue int64
	// marks is nil unless the operator is restored. A snapshot does not tell whether its slices have
	// seen a higher watermark than the restored one.
	marks *windowing.Marks
}

func (o *aggregateOp[K, In, Acc, Mid, Out]) Input() any { return o }

func (o *aggregateOp[K, In, Acc, Mid, Out]) Open(c *stage.Context) error {
	panes, states, err := o.spec.newPanes()
	if err != nil {
		return fmt.Errorf("operator %q: %w", c.Operator, err)
	}
	panes.Bind(&o.Cursor)
	o.panes, o.windows, o.lateness = panes, o.spec.windows, o.spec.lateness.Milliseconds()
	if o.expired = windowing.NewExpiry(o.windows, o.lateness); c.Restore != nil {
		o.expired.Expiry = c.Restore.Expiry
		o.marks = &windowing.Marks{Timers: &o.Keyed, Cursor: &o.Cursor}
	}
	o.Main.CountInto(&c.Metrics.RecordsOut)
	if s, ok := o.Sides[o.spec.lateTag]; ok {
		o.late = s.(*stage.Emitter[In])
	}
	o.drops = newWindowDrops(c, o.late != nil && o.late.Connected())
	_, o.skips = o.spec.agg.(interface{ Skipped(*Acc) int64 })
	o.detach = alias.Possible(reflect.TypeFor[Acc](), reflect.TypeFor[Mid]())
	return o.OpenKeyed(c, operator.KeyedConfig[K]{States: states, OnTimer: o.onTimer, Windowed: true, Folds: true})
}

// Snapshot implements stage.Operator.
func (o *aggregateOp[K, In, Acc, Mid, Out]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.Keyed.Snapshot(b)
	part.Expiry = o.expired.Stored(o.Watermark)
	return part, err
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (o *aggregateOp[K, In, Acc, Mid, Out]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	reportReopening(&o.Keyed, &o.expired, b.Keys, b.Times)
	vals, inline := b.Vals, o.panes.Inline()
	times := b.Times[:len(vals)]
	o.onTime = window.Span{}
	for i := 0; i < len(vals); i++ {
		o.Tick(i)
		o.Seek(i)
		if o.isOnTime(times[i]) {
			if acc := inline.Find(o.Cursor.P, o.onTime.Start); acc != nil {
				if err := o.spec.agg.Add((*Acc)(acc), vals[i]); err != nil {
					return o.FailKey(err)
				}
				// The first record of a slice that is not from a snapshot has scheduled all its windows.
				if o.marks != nil && o.panes.MaybeLoaded(o.onTime.Start) && !o.marks.Needless(o.onTimeDue) {
					o.mark(o.onTime.Start)
				}
				continue
			}
		}
		err := o.add(b.Keys[i], vals[i], times[i])
		if err == nil && o.Repeats(i+1) && o.Repeats(i+2) && o.isOnTime(times[i]) {
			i, err = o.addRun(vals, times, i)
		}
		if err != nil {
			return err
		}
	}
	o.EndBatch()
	return o.Main.Err()
}

func (o *aggregateOp[K, In, Acc, Mid, Out]) isOnTime(ts int64) bool {
	return o.onTime.Start <= ts && ts < o.onTime.End
}

// addRun adds the records after the record i for as long as they have its key and slice, and returns
// the last of them. It opens the accumulator only once.
func (o *aggregateOp[K, In, Acc, Mid, Out]) addRun(vals []In, times []int64, i int) (last int, err error) {
	acc := o.panes.At(o.onTime.Start)
	for o.Repeats(i+1) && o.isOnTime(times[i+1]) {
		i++
		o.Tick(i)
		if err := o.spec.agg.Add(acc, vals[i]); err != nil {
			return i, o.FailKey(err)
		}
	}
	o.panes.Keep()
	return i, nil
}

// add is the general path for a record of the current key.
func (o *aggregateOp[K, In, Acc, Mid, Out]) add(key K, v In, ts int64) error {
	slice, ok := o.panes.Locate(ts)
	if !ok {
		return o.outside(key, ts)
	}
	start := slice.Start
	if !o.located || start != o.slice {
		o.locate(start)
	}
	if o.expiry <= o.Watermark {
		o.tooLate(key, v, ts)
		return nil
	}
	marked := o.marks != nil && !o.marks.Needless(o.firstDue) && o.mark(start)
	if err := o.spec.agg.Add(o.panes.At(start), v); err != nil {
		return o.FailKey(err)
	}
	o.panes.Keep()
	if o.panes.Added() && !marked {
		o.schedule(start)
	}
	if o.lateness > 0 && o.Watermark >= start {
		return o.refire(key, ts)
	}
	o.onTime, o.onTimeDue = slice, o.firstDue
	return nil
}

// mark marks the windows of a slice that are ahead of the watermark, if the current key needs marks,
// and reports whether it does. A new slice must not be stored yet.
func (o *aggregateOp[K, In, Acc, Mid, Out]) mark(start int64) bool {
	completed, due := min(o.Watermark, math.MaxInt64-1)+1, int64(math.MaxInt64)
	if end, ok := o.panes.NextEnd(completed); ok {
		due = end - 1
	}
	if !o.marks.Use(due) {
		return false
	}
	if first, ok := o.windows.EndAfter(start, completed); ok {
		last, _ := o.windows.LastEnd(start)
		o.marks.Add(first-1, last-1, o.windows.Slide())
	}
	return true
}

func (o *aggregateOp[K, In, Acc, Mid, Out]) locate(start int64) {
	end, _ := o.windows.LastEnd(start)
	o.slice, o.located = start, true
	if o.marks != nil {
		first, _ := o.windows.FirstEnd(start)
		o.firstDue = first - 1
	}
	o.expiry = window.Span{End: end}.Expiry(o.lateness)
	if end-1 <= o.expired.Closed {
		o.expiry = math.MinInt64
	}
}

// outside handles a record that is in no window. A record in the gap between two windows is counted
// and skipped; a record without a usable time is an error.
func (o *aggregateOp[K, In, Acc, Mid, Out]) outside(key K, ts int64) error {
	err := o.windows.Check(ts)
	if err == nil {
		o.Context.Metrics.Counter("recordsInNoWindow").Add(1)
		if o.drops.skipped.NeedsExample() {
			o.drops.describeGap(key, ts)
		}
		o.drops.skipped.Add(1)
		return nil
	}
	return o.FailKey(withWindowTimeRemedy(err))
}

func (o *aggregateOp[K, In, Acc, Mid, Out]) tooLate(key K, v In, ts int64) {
	o.Context.Metrics.Late.Add(1)
	if o.drops.late.NeedsExample() {
		o.drops.describeLate(key, ts, o.Watermark)
	}
	o.drops.late.Add(1)
	if o.late != nil {
		o.late.Emit(v, ts)
	}
}

// schedule sets the key's timer for a new slice. If the key has an earlier timer, that timer
// schedules the slice when it fires.
func (o *aggregateOp[K, In, Acc, Mid, Out]) schedule(start int64) {
	at, ok := o.due(start)
	if !ok {
		return
	}
	if next, set := o.NextTimer(entry.EventTime); !set || at < next {
		o.SetTimer(entry.EventTime, at)
	}
}

// due returns when a slice next needs a timer: when its next window fires, or when the slice
// expires.
func (o *aggregateOp[K, In, Acc, Mid, Out]) due(start int64) (at int64, ok bool) {
	after := o.Watermark
	if after < math.MaxInt64 {
		after++ // windows that end at wm+1 have fired
	}
	if end, ok := o.panes.EndAfter(start, after); ok {
		return end - 1, true
	}
	return o.expiry, o.lateness > 0
}

// refire emits the updated results of those windows of a late record that have already fired.
func (o *aggregateOp[K, In, Acc, Mid, Out]) refire(key K, ts int64) error {
	for w := range o.windows.Windows(ts) {
		if w.MaxTimestamp() > o.Watermark {
			break
		}
		if w.MaxTimestamp() > o.expired.ClosedAt(o.Watermark) {
			if err := o.emitWindow(key, w); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *aggregateOp[K, In, Acc, Mid, Out]) emitWindow(key K, w window.Span) error {
	acc, ok, err := o.panes.Window(w)
	if err != nil {
		return o.Fail(fmt.Errorf("key %s, window %v: %w", printable.Value(o.Key()), w, err))
	}
	if !ok {
		return nil
	}
	if o.skips {
		o.countSkipped(key, w, acc)
	}
	if o.detach {
		acc = alias.Copy(acc)
	}
	if r, ok := o.spec.agg.Result(acc); ok {
		o.Main.Emit(o.spec.emit(key, w, r), w.MaxTimestamp())
	}
	return nil
}

// countSkipped reports the values that the accumulator of a window has ignored.
func (o *aggregateOp[K, In, Acc, Mid, Out]) countSkipped(key K, w window.Span, acc *Acc) {
	n := agg.Skipped(o.spec.agg, acc)
	if n <= 0 {
		return
	}
	o.Context.Metrics.Counter("valuesLeftOut").Add(n)
	if o.drops.skipped.NeedsExample() {
		o.drops.describeLeftOut(key, w)
	}
	o.drops.skipped.Add(n)
}

// onTimer fires the window whose last millisecond is at, drops the expired slices, and sets the
// key's next timer.
func (o *aggregateOp[K, In, Acc, Mid, Out]) onTimer(key K, _ entry.Domain, at int64) error {
	if o.panes.EndsAt(at) {
		if err := o.emitWindow(key, o.windows.Ending(at+1)); err != nil {
			return err
		}
	}
	o.panes.Expire(at)
	o.expired.Fired(at)
	if o.marks != nil && o.marks.Fired() {
		return nil
	}
	next, ok := o.panes.NextEnd(at + 1)
	next--
	if o.lateness > 0 {
		if e, has := o.panes.NextExpiry(); has && (!ok || e < next) {
			next, ok = e, true
		}
	}
	if ok {
		o.SetTimer(entry.EventTime, next)
	}
	return nil
}
