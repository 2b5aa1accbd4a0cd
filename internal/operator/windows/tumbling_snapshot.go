package windows

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/operator/windows/pane"
	"github.com/weirstream/weir/internal/operator/windows/valuelist"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/window"
)

// frozenTables is the heap.FrozenByTime of the tables of windows. It stores a key's accumulators as slices, with
// the timer that the key would have in the store.
type frozenTables struct {
	panes *pane.Store
	// tables is in time order.
	tables []frozenTable
	// The following fields are for tables with Go values. acc holds one value, and encoded all of the current key group.
	agg     *aggregator
	budget  *valueBudget
	acc     erased.Ref
	encoded []byte

	// The slices of keys[i] are those from ends[i] to ends[i+1]. dues holds the time at which each fires.
	// current is the index of the key that eachKey is passing.
	keys    []heap.Key
	current int
	ends    []int
	slices  []pane.Outside
	dues    []int64
	timers  []int64
}

type frozenTable struct {
	*heap.Frozen
	span  window.Span
	field *entry.Field
	// values is as in windowTable.
	values *valuelist.List
	// left holds the entries of the current key group that are not merged yet.
	left heap.Entries
}

// FreezeByTime implements operator.ByTime.
func (o *paneOp) FreezeByTime() heap.FrozenByTime {
	f := &frozenTables{panes: o.panes, agg: o.agg, budget: o.tumbling.budget}
	if form := o.agg.values; form != nil {
		f.acc = form.NewPadded()
	}
	for _, t := range o.tumbling.open {
		frozen := frozenTable{Frozen: t.Freeze(), span: t.span, field: &t.field}
		if t.values != nil {
			frozen.values = t.values.Freeze()
			f.budget.frozen.Add(int64(frozen.values.Footprint()))
		}
		f.tables = append(f.tables, frozen)
	}
	return f
}

// BeginGroup implements heap.FrozenByTime.
func (f *frozenTables) BeginGroup(group int, _ memory.View) (err error) {
	f.keys = f.keys[:0]
	f.ends = f.ends[:0]
	f.slices = f.slices[:0]
	f.dues = f.dues[:0]
	f.encoded = f.encoded[:0]
	for i := range f.tables {
		if f.tables[i].left, err = f.tables[i].Entries(group); err != nil {
			return err
		}
	}
	for t, key := f.lowest(); t != nil; t, key = f.lowest() {
		if n := len(f.keys); n == 0 || f.keys[n-1].Compare(key) != 0 {
			f.keys, f.ends = append(f.keys, key), append(f.ends, len(f.slices))
		}
		slice, err := f.popSlice(t)
		if err != nil {
			return err
		}
		f.slices = append(f.slices, slice)
		f.dues = append(f.dues, t.span.MaxTimestamp())
	}
	f.ends = append(f.ends, len(f.slices))
	return nil
}

// popSlice removes the first entry that is left of a table, and returns its accumulator.
func (f *frozenTables) popSlice(t *frozenTable) (slice pane.Outside, err error) {
	p := t.left.Pop()
	if t.values == nil {
		return pane.Outside{Start: t.span.Start, Acc: t.field.At(p)}, nil
	}
	start := len(f.encoded)
	f.encoded, err = f.agg.encodeValue(f.encoded, t.values, *handleAt(t.field, p), f.acc)
	return pane.Outside{Start: t.span.Start, Flat: f.encoded[start:]}, err
}

// lowest returns the lowest key that is left and the earliest table that has it, or nil.
func (f *frozenTables) lowest() (table *frozenTable, lowest heap.Key) {
	for i := range f.tables {
		if t := &f.tables[i]; !t.left.Empty() {
			if key := t.left.Key(); table == nil || key.Compare(lowest) < 0 {
				table, lowest = t, key
			}
		}
	}
	return table, lowest
}

// Part implements heap.FrozenByTime.
func (f *frozenTables) Part(field *entry.Field) heap.Part {
	switch {
	case len(f.keys) == 0:
		return heap.Part{}
	case field == f.panes.Field():
		return heap.Part{Keys: f.eachKey, Append: f.appendSlices}
	}
	return heap.Part{Keys: f.eachKey, Append: f.appendTimers}
}

func (f *frozenTables) eachKey(fn func(heap.Key) error) error {
	for i, key := range f.keys {
		f.current = i
		if err := fn(key); err != nil {
			return err
		}
	}
	return nil
}

func (f *frozenTables) appendSlices(dst, stored []byte) []byte {
	i := f.current
	return f.panes.AppendMerged(dst, stored, f.slices[f.ends[i]:f.ends[i+1]])
}

func (f *frozenTables) appendTimers(dst, stored []byte) []byte {
	i := f.current
	f.timers = heap.ParseTimers(f.timers[:0], stored)
	for _, at := range f.dues[f.ends[i]:f.ends[i+1]] {
		f.timers = general.AddTimer(f.timers, at)
	}
	return heap.AppendTimers(dst, f.timers...)
}

// Release implements heap.FrozenByTime.
func (f *frozenTables) Release() {
	for _, t := range f.tables {
		t.Release()
		if t.values != nil {
			f.budget.frozen.Add(-int64(t.values.Footprint()))
			t.values.Clear()
		}
	}
}
