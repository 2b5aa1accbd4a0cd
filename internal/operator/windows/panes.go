package windows

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/operator/windows/pane"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// paneOp is the operator of stream.Aggregate for tumbling and sliding event-time windows with the
// default trigger. It keeps the slices of a key's windows in the key's entry, and one timer per key:
// for the next window to fire or slice to expire. See general.Marks for the exception. Most tumbling
// windows have a table of their own instead; see tumbling.
type paneOp struct {
	base
	drops    drops
	windows  windowkind.Assigner
	lateness int64 // in milliseconds
	expired  general.Expiry
	panes    *pane.Store
	// tumbling is nil if all windows are in the store.
	tumbling *tumbling
	// empties is nil without stream.EmitEmptyWindows.
	empties *general.Empties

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
	marks *general.Marks
}

func (o *paneOp) DeclareStates(r *state.Registry) (_ operator.States, err error) {
	o.beginStates(r)
	s := o.spec
	o.panes, err = pane.New(pane.Config{
		Name: "windows", Windows: s.Windows, Lateness: s.Lateness,
		Accumulator: s.Accumulator, Kind: s.Kind, Schema: s.Schema, Init: o.agg.init, Merge: o.agg.merge, Convert: o.agg.convert,
		Encoded: o.agg.coder != nil,
	})
	if err != nil {
		return operator.States{}, err
	}
	o.panes.Bind(&o.Cursor)
	o.In[0].Receive, o.In[0].Partials = o.receive, o.receivePartials
	o.OnTimer, o.Expiry = o.onTimer, &o.expired.Expiry
	o.empties = general.NewEmpties(&s.Config, r)
	o.Folds = o.agg.coder == nil // An accumulator with pointers may store the strings of a record.
	return o.finishStates(r, o.panes.Field(), entry.EventTime)
}

func (o *paneOp) Open(c *stage.Context) error {
	o.windows, o.lateness = o.spec.Windows, o.spec.Lateness.Milliseconds()
	o.expired = general.NewExpiry(o.windows, o.lateness)
	if c.Restore != nil {
		o.expired.Expiry = c.Restore.Expiry
		o.marks = &general.Marks{Timers: &o.Keyed, Cursor: &o.Cursor}
	}
	err := o.base.Open(c)
	if err == nil {
		o.drops, o.tumbling = o.spec.newDrops(&o.Keyed, 0), o.newTumbling()
	}
	return err
}

// Snapshot implements stage.Operator.
func (o *paneOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	if err := o.fitValues(); err != nil {
		return stage.Part{}, err
	}
	part, err := o.base.Snapshot(b)
	part.Expiry = o.expired.Stored(o.Watermark)
	return part, err
}

// Close implements stage.Operator.
func (o *paneOp) Close() error {
	if w := o.tumbling; w != nil && w.budget != nil {
		w.budget.loan.Close()
		for _, t := range w.open {
			t.clearValues()
		}
	}
	return o.base.Close()
}

func (o *paneOp) receive(rows *stage.Rows) error {
	o.Count(rows, rows.Times)
	reportReopening(&o.Keyed, &o.expired, rows, nil)
	return o.route(rows, loops{o.agg.tableLoop, o.agg.paneLoop})
}

// addToPanes is the record loop.
func addToPanes[In, Acc, Mid any](o *paneOp, a agg.Aggregator[In, Acc, Mid], rows *stage.Rows) error {
	vals, inline := stage.Vals[In](rows), o.panes.Inline()
	times := rows.Times[:len(vals)]
	for i := 0; i < len(vals); i++ {
		o.Tick(i)
		o.Seek(i)
		if o.isOnTime(times[i]) {
			if acc := inline.Find(o.Cursor.P, o.onTime.Start); acc != nil {
				if err := a.Add((*Acc)(acc), vals[i]); err != nil {
					return err
				}
				// The first record of a slice that is not from a snapshot has scheduled all its windows.
				if o.marks != nil && o.panes.MaybeLoaded(o.onTime.Start) && !o.marks.Needless(o.onTimeDue) {
					o.mark(o.onTime.Start)
				}
				continue
			}
		}
		if err := o.add(rows, i); err != nil {
			return err
		}
		if !o.Repeats(i+1) || !o.Repeats(i+2) || !o.isOnTime(times[i]) {
			continue
		}
		// The accumulator is opened only once for the following records that have this key and slice.
		acc := erased.As[Acc](o.panes.At(o.onTime.Start))
		for o.Repeats(i+1) && o.isOnTime(times[i+1]) {
			i++
			o.Tick(i)
			if err := a.Add(acc, vals[i]); err != nil {
				return err
			}
		}
		o.panes.Keep()
	}
	return nil
}

func (o *paneOp) isOnTime(ts int64) bool { return o.onTime.Start <= ts && ts < o.onTime.End }

// addAll is the record loop that takes the general path for each record.
func (o *paneOp) addAll(rows *stage.Rows) error {
	for i := range rows.Len() {
		o.Tick(i)
		o.Seek(i)
		if err := o.add(rows, i); err != nil {
			return err
		}
	}
	return nil
}

// add is the general path for a record of the current key.
func (o *paneOp) add(rows *stage.Rows, i int) error {
	v, ts := rows.Val(i), rows.Times[i]
	slice, ok := o.panes.Locate(ts)
	if !ok {
		return o.outside(ts)
	}
	start := slice.Start
	if !o.located || start != o.slice {
		o.locate(start)
	}
	if o.expiry <= o.Watermark {
		o.drops.late.Add(v, ts, o.Watermark)
		return nil
	}
	marked := o.marks != nil && !o.marks.Needless(o.firstDue) && o.mark(start)
	if err := o.agg.add(o.panes.At(start), v); err != nil {
		return err
	}
	o.panes.Keep()
	if o.panes.Added() && !marked {
		o.schedule(start)
	}
	if o.lateness > 0 && o.Watermark >= start {
		return o.refire(rows.Key(i), ts)
	}
	o.onTime, o.onTimeDue = slice, o.firstDue
	return nil
}

// mark marks the windows of a slice that are ahead of the watermark, if the current key needs marks,
// and reports whether it does. A new slice must not be stored yet.
func (o *paneOp) mark(start int64) bool {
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

func (o *paneOp) locate(start int64) {
	end, _ := o.windows.LastEnd(start)
	o.slice, o.located = start, true
	if o.marks != nil {
		first, _ := o.windows.FirstEnd(start)
		o.firstDue = first - 1
	}
	o.expiry = windowkind.Expiry(end, o.lateness)
	if end-1 <= o.expired.Closed {
		o.expiry = math.MinInt64
	}
}

// outside handles a record that is in no window. A record in the gap between two windows is counted
// and skipped; a record without a usable time is an error.
func (o *paneOp) outside(ts int64) error {
	err := o.windows.Check(ts)
	if err == nil {
		o.drops.inNoWindow(ts)
	}
	return withTimeRemedy(err)
}

// schedule sets the key's timer for a new slice. If the key has an earlier timer, that timer
// schedules the slice when it fires.
func (o *paneOp) schedule(start int64) {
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
func (o *paneOp) due(start int64) (at int64, ok bool) {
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
func (o *paneOp) refire(key erased.Ref, ts int64) error {
	for w := range o.windows.Windows(ts) {
		if window.Span(w).MaxTimestamp() > o.Watermark {
			break
		}
		if window.Span(w).MaxTimestamp() > o.expired.ClosedAt(o.Watermark) {
			if err := o.emitWindow(key, w, window.Late); err != nil {
				return err
			}
		}
	}
	if o.empties != nil {
		return o.planEmpties(ts)
	}
	return nil
}

func (o *paneOp) emitWindow(key erased.Ref, w window.Span, timing window.Timing) error {
	acc, ok, err := o.panes.Window(w)
	if ok {
		err = o.fire(&o.drops, key, window.Firing{Window: w, Timing: timing}, acc, w.MaxTimestamp())
	}
	return inWindow(w, err)
}

// inWindow adds a window to an error, which may be nil.
func inWindow(w window.Span, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("window %v: %w", w, err)
}

// onTimer fires the window whose last millisecond is at, drops the expired slices, and sets the
// key's next timer.
func (o *paneOp) onTimer(key erased.Ref, _ entry.Domain, at int64) (err error) {
	if o.panes.EndsAt(at) {
		if err := o.emitWindow(key, o.windows.Ending(at+1), window.OnTime); err != nil {
			return o.FailKey(err)
		}
	}
	forOptions := window.NoTimer
	if o.empties == nil && o.spec.Replacing == "" {
		o.expire(at)
	} else if forOptions, err = o.expireWithOptions(key, at); err != nil {
		return o.FailKey(err)
	}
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
	if forOptions != window.NoTimer && (!ok || forOptions < next) {
		next, ok = forOptions, true
	}
	if ok {
		o.SetTimer(entry.EventTime, next)
	}
	return nil
}

// expire drops the expired slices. The timer of an empty window removes no records, so a restart after a drain need not
// treat that window as closed.
func (o *paneOp) expire(at int64) {
	if o.panes.Len() > 0 {
		o.panes.Expire(at)
		o.expired.Fired(at)
	}
}
