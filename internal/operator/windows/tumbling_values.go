package windows

// This file lets the tables of tumbling windows hold accumulators with strings. They are Go values in a valuelist.List,
// so a record needs no codec, and an entry has the handle of its value. The store and snapshots have the encoded form.

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/windows/valuelist"
	"github.com/weirstream/weir/internal/state/entry"
)

const (
	// maxTypeSize bounds the size of the type in bytes. A large array of small numbers is much shorter when encoded.
	maxTypeSize = 512
	// The values and the records' strings are prefetched for prefetchStep records at a time.
	prefetchStep = 4
	// Strings are prefetched stringLead records ahead. One of them is often the key, which the kit looks up that early.
	stringLead = 64
)

// valueForm has the functions of an aggregator for accumulators that are not encoded.
type valueForm struct {
	*valuelist.Type
	init       func(acc erased.Ref)
	add, merge func(acc, v erased.Ref) error
}

// newValueForm returns nil unless an accumulator may stay a Go value. That must not change a result, so the encoding
// must neither alter nor refuse any value. The functions of a must not take encoded accumulators yet.
func (a *aggregator) newValueForm(t *erased.Type) *valueForm {
	hasStrings := a.coder != nil && t.Pointers
	if !hasStrings || !a.coder.IsVerbatim() || t.Size > maxTypeSize {
		return nil
	}
	return &valueForm{Type: valuelist.NewType(t), init: a.init, add: a.add, merge: a.merge}
}

// handleAt returns the handle that an entry has in the field of a table with Go values.
func handleAt(field *entry.Field, p entry.Ptr) *valuelist.Handle {
	return (*valuelist.Handle)(field.At(p))
}

// encodeValue appends the encoded form of a value in a list. v is a variable of its type.
func (a *aggregator) encodeValue(dst []byte, l *valuelist.List, h valuelist.Handle, v erased.Ref) ([]byte, error) {
	defer a.values.Clear(v)
	l.View(h, v)
	return a.coder.Append(dst, v)
}

// clearValues frees the Go values of a table, if it has any.
func (t *windowTable) clearValues() {
	if t.values != nil {
		t.values.Clear()
	}
}

// addToValues is addToTable for Go values.
func (o *paneOp) addToValues(t *windowTable, rows *stage.Rows) error {
	return o.changeValues(t, rows, o.agg.values.add)
}

// mergeIntoValues is addToValues for partial aggregates, which arrive encoded.
func (o *paneOp) mergeIntoValues(t *windowTable, rows *stage.Rows) error {
	form := o.agg.values
	other := form.New()
	return o.changeValues(t, rows, func(acc, _ erased.Ref) error {
		encoded := *erased.As[[]byte](rows.PartialAcc(o.Context.Current.Index))
		form.Clear(other)
		if err := o.agg.coder.Load(other, encoded); err != nil {
			return err
		}
		return form.merge(acc, other)
	})
}

// changeValues calls change with each record and its accumulator.
func (o *paneOp) changeValues(t *windowTable, rows *stage.Rows, change func(acc, record erased.Ref) error) error {
	form, acc, strings := o.agg.values, o.tumbling.acc, rows.Strings()
	o.ShowRecords(rows)
	strings.Prefetch(0, stringLead)
	prefetched := 0
	for i := range rows.Len() {
		o.Tick(i)
		o.Seek(i)
		// The prefetches run ahead of the records, except where the next entries are not bound yet.
		if i%prefetchStep == 0 {
			_, _, bound := o.Cursor.Upcoming()
			end := i + min(len(bound), 2*prefetchStep)
			prefetched = min(max(prefetched, i), end)
			t.prefetch(bound[prefetched-i : end-i])
			prefetched = end
			strings.Prefetch(i+stringLead, prefetchStep)
		}
		p := o.Cursor.P
		h := handleAt(&t.field, p)
		if t.field.Has(p) {
			t.values.Get(*h, acc)
		} else {
			*entry.Bits(p) |= t.field.Bit
			form.Clear(acc)
			form.init(acc)
		}
		if err := change(acc, rows.Val(i)); err != nil {
			return err
		}
		t.values.Set(h, acc)
	}
	form.Clear(acc) // It may hold the strings of a record.
	return nil
}

// prefetch starts to load the values of some entries. A new entry has the zero handle, for which that does nothing.
func (t *windowTable) prefetch(entries []entry.Ptr) {
	for _, p := range entries {
		t.values.Prefetch(*handleAt(&t.field, p))
	}
}

// copyFiring returns a copy of the value of the entry that Drain has reached, because a result may point into it.
func (t *windowTable) copyFiring(p entry.Ptr) erased.Ref {
	if t.prefetched == 0 {
		t.firing = t.AppendDraining(t.firing[:0])
		t.prefetch(t.firing)
		t.prefetched = len(t.firing)
	}
	t.prefetched--
	return t.values.Copy(*handleAt(&t.field, p))
}
