package windows

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windows/pane"
	"github.com/weirstream/weir/internal/operator/windows/valuelist"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// Each table stores the keys again, so only maxTables windows have one, or maxTextTables if the keys have no fixed
// size. An empty table is kept for a later window.
const (
	maxTables     = 8
	maxTextTables = 3
)

// tumbling holds the windows of a paneOp that have a table of their own. An entry of such a table is only a
// key and its accumulator, and the window fires by a scan of the table.
//
// A window is either wholly in a table or wholly in the store. The store has the restored windows, those
// that began while all tables were in use, and those that were open while IsByTime was false.
type tumbling struct {
	// open is in time order.
	open, spare []*windowTable
	limit       int
	// stored has the starts of the windows in the store.
	stored pane.Starts
	// rest collects the records of a batch that are in no table.
	rest stage.Rows
	// budget and acc are nil unless the accumulators are Go values. acc holds the one that is in use.
	budget *valueBudget
	acc    erased.Ref
}

// windowTable is the table of one window.
type windowTable struct {
	*operator.SideStore
	span window.Span
	// field is the accumulator, or its handle in values if that is not nil.
	field  entry.Field
	values *valuelist.List
	// prefetched counts the next entries to fire whose values are prefetched. firing is a buffer for those entries.
	prefetched int
	firing     []entry.Ptr
	// part collects the window's records if a batch has other records too.
	part stage.Rows
}

// newTumbling returns nil if the operator cannot use tables.
func (o *paneOp) newTumbling() *tumbling {
	// A table fires without the entries of its keys, so the operator must have no keyed state besides its windows.
	if slices.ContainsFunc((*cell.Registry)(o.Registry).Fields(), func(f *entry.Field) bool { return f != o.panes.Field() }) {
		return nil
	}
	firesOnce := o.lateness == 0 && o.windows.Size() == o.windows.Slide()
	keepsValues := o.agg.values != nil && o.Context.Pool.CanLend()
	isSmall := o.panes.FitsEntry() || keepsValues
	if !firesOnce || !isSmall || !o.KeepByTime(o) {
		return nil
	}
	w := &tumbling{stored: o.panes.Loaded(), limit: maxTables}
	if o.Keys().Pointers {
		w.limit = maxTextTables
	}
	if keepsValues {
		w.budget = newValueBudget(o.Context.Pool.OpenLoan(o.Context.Operator))
		w.acc = o.agg.values.NewPadded()
	}
	return w
}

// newTable returns an empty table.
func (o *paneOp) newTable() (t *windowTable, err error) {
	stored := o.panes.Field()
	t = &windowTable{field: entry.Field{Name: stored.Name, Format: stored.Format, Size: o.spec.Accumulator.Size()}}
	if form := o.agg.values; form != nil {
		t.field.Size = unsafe.Sizeof(valuelist.Handle{})
		t.values = valuelist.New(form.Type)
	}
	t.field.Format.Size = int(max(t.field.Size, 1)) // This tells the store that the value is in the entry.
	t.SideStore, err = o.NewSideStore(&t.field)
	return t, err
}

// tableOf returns the table for a record with an event time, or nil if the store must handle the record. The
// answer is the same for all times in span, which may be empty.
func (o *paneOp) tableOf(ts int64) (t *windowTable, span window.Span, err error) {
	w := o.tumbling
	span, ok := o.panes.Locate(ts)
	if !ok {
		return nil, window.Span{}, nil
	}
	if span.MaxTimestamp() <= o.expired.ClosedAt(o.Watermark) {
		return nil, span, nil
	}
	i := len(w.open)
	for ; i > 0 && w.open[i-1].span.Start >= span.Start; i-- {
		if t := w.open[i-1]; t.span == span {
			return t, span, nil
		}
	}
	if w.stored.MayHave(span.Start) || len(w.open) == w.limit || !w.budget.allowsTable(o.Len()) {
		w.stored.Add(span.Start)
		return nil, span, nil
	}
	if last := len(w.spare) - 1; last >= 0 {
		t, w.spare = w.spare[last], w.spare[:last]
	} else if t, err = o.newTable(); err != nil {
		return nil, span, err
	}
	t.span, w.open = span, slices.Insert(w.open, i, t)
	return t, span, nil
}

// loops are the loops over one kind of batch: of records, or of partial aggregates.
type loops struct {
	toTable func(*paneOp, *windowTable, *stage.Rows) error
	toStore func(*paneOp, *stage.Rows) error
}

// route passes each record of a batch to the table of its window, or to the store. The records of a window
// keep their order.
func (o *paneOp) route(rows *stage.Rows, l loops) error {
	if o.tumbling == nil || rows.Len() == 0 {
		return o.run(nil, rows, l)
	}
	if err := o.Place(rows); err != nil {
		return err
	}
	if err := o.fitValues(); err != nil {
		return err
	}
	if !o.IsByTime() {
		o.noteStored(rows.Times)
		return o.run(nil, rows, l)
	}
	t, span, err := o.tableOf(rows.Times[0])
	if err != nil {
		return err
	}
	if allWithin(rows.Times, span) {
		return o.run(t, rows, l)
	}
	for i, ts := range rows.Times {
		if !span.Contains(ts) {
			if t, span, err = o.tableOf(ts); err != nil {
				return err
			}
		}
		o.partOf(t).AddKeyed(rows, i)
	}
	current := &o.Context.Current
	whole := current.Batch
	for i := range len(o.tumbling.open) + 1 {
		t = nil
		if i > 0 {
			t = o.tumbling.open[i-1]
		}
		part := o.partOf(t)
		if part.Len() == 0 {
			continue
		}
		if whole != nil {
			current.Batch = part
		}
		if err := o.run(t, part, l); err != nil {
			return err
		}
		part.Reset()
	}
	current.Batch = whole
	return nil
}

func (o *paneOp) partOf(t *windowTable) *stage.Rows {
	if t == nil {
		return &o.tumbling.rest
	}
	return &t.part
}

func allWithin(times []int64, span window.Span) bool {
	start, length := span.Start, uint64(span.End-span.Start)
	for _, ts := range times {
		if uint64(ts-start) >= length {
			return false
		}
	}
	return true
}

// run passes records to a table, or to the store if t is nil.
func (o *paneOp) run(t *windowTable, rows *stage.Rows, l loops) (err error) {
	if t != nil {
		o.BeginIn(t.SideStore, rows.Keys, rows.Hashes)
		err = l.toTable(o, t, rows)
	} else {
		times := rows.Times
		if o.tumbling != nil { // No record can affect a window that is due, and an overdue timer must not overtake a table.
			times = nil
		}
		if err := o.BeginKeys(rows.Keys, rows.Hashes, times); err != nil {
			return err
		}
		o.onTime = window.Span{}
		err = l.toStore(o, rows)
	}
	if err != nil {
		return o.FailKey(err)
	}
	o.EndBatch()
	return o.Main.Err()
}

// addToTable is the record loop of a table. The bytes of a new entry are zero.
func addToTable[In, Acc, Mid any](o *paneOp, t *windowTable, a agg.Aggregator[In, Acc, Mid], rows *stage.Rows) error {
	vals := stage.Vals[In](rows)
	offset := t.field.Off
	present := t.field.Bit
	for i := range vals {
		o.Tick(i)
		o.Seek(i)
		bits, acc := (*uint32)(unsafe.Add(unsafe.Pointer(o.Cursor.P), entry.BitsOffset)), (*Acc)(unsafe.Add(unsafe.Pointer(o.Cursor.P), offset))
		if *bits&present == 0 {
			*bits |= present
			a.Init(acc)
		}
		if err := a.Add(acc, vals[i]); err != nil {
			return err
		}
	}
	return nil
}

// at returns the accumulator of a fixed size that is stored at p.
func (a *aggregator) at(p unsafe.Pointer) erased.Ref { return erased.FromRaw(a.acc, p) }

// mergeIntoTable is addToTable for partial aggregates.
func (o *paneOp) mergeIntoTable(t *windowTable, rows *stage.Rows) error {
	for i := range rows.Len() {
		o.Tick(i)
		o.Seek(i)
		acc := o.agg.at(t.field.At(o.Cursor.P))
		if !t.field.Has(o.Cursor.P) {
			*entry.Bits(o.Cursor.P) |= t.field.Bit
			o.agg.init(acc)
		}
		if err := o.agg.merge(acc, rows.PartialAcc(i)); err != nil {
			return err
		}
	}
	return nil
}

// Advance implements stage.Operator. The tables and the timers of the store fire in time order.
func (o *paneOp) Advance(wm int64, budget int) (more bool, err error) {
	o.Announce(wm)
	for w := o.tumbling; w != nil && len(w.open) > 0 && w.open[0].span.MaxTimestamp() <= wm; {
		t := w.open[0]
		at := t.span.MaxTimestamp()
		fired, more, err := o.FireTimers(at, budget)
		if more || err != nil {
			return more, err
		}
		o.expired.Fired(at)
		firing := window.Firing{Window: t.span, Timing: window.OnTime}
		drained, more, err := o.Drain(t.SideStore, at, budget-fired, func(key erased.Ref) error {
			if err := o.fireEntry(t, key, firing, at); err != nil {
				return o.FailKey(inWindow(t.span, err))
			}
			return nil
		})
		if more || err != nil {
			return more, err
		}
		budget = budget - fired - drained
		w.open = slices.Delete(w.open, 0, 1)
		w.spare = append(w.spare, t)
		t.clearValues()
	}
	if err := o.fitValues(); err != nil {
		return false, err
	}
	return o.Keyed.Advance(wm, budget)
}

// fireEntry emits the result of the current key in a table.
func (o *paneOp) fireEntry(t *windowTable, key erased.Ref, f window.Firing, at int64) error {
	if t.values != nil {
		return o.fireDecoded(&o.drops, key, f, t.copyFiring(o.Cursor.P), at)
	}
	return o.fire(&o.drops, key, f, o.agg.at(t.field.At(o.Cursor.P)), at)
}
