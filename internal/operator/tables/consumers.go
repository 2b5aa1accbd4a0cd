package tables

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// This file holds the operators that keep a copy of a table, in the state RowsState.

// RowsState is the state that live reads of a served table name.
const RowsState = "rows"

// bindFunc is a logic without fields.
type bindFunc func(k *keyed)

func (f bindFunc) bind(k *keyed) { f(k) }

// addCopy adds an operator that stores the rows of t. bind sets the receivers.
func addCopy(c *declare.Call, t *Table, out *erased.Type, bind func(k *keyed, rows *storedRows)) declare.Stream {
	stored := rowOptions(c, t.Type)
	return addKeyed(c, out, func() logic {
		return bindFunc(func(k *keyed) {
			rows := newStoredRows(k.Registry, RowsState, t.Type, stored)
			k.count.of = rows.count
			bind(k, &rows)
		})
	})
}

// Changes adds the operator of table.Changes. describe sets *result, which has the type out. old or row may be nil.
func Changes(c *declare.Call, t *Table, out *erased.Type, describe func(key, old, row, result erased.Ref)) declare.Stream {
	fuse(c, t)
	return addCopy(c, t, out, func(k *keyed, rows *storedRows) {
		result := out.NewPadded()
		k.In[0].Receive = k.changes(t.Type, func(in change, _ uint32) error {
			old, changed, err := rows.replace(in.value)
			if changed && k.Context.Table.Repeating {
				var stored erased.Ref
				stored, err = rows.readInto(rows.written)
				changed = err == nil && !rows.repeats(old, stored)
			}
			if changed {
				describe(in.key, old, in.value, result)
				k.Main.Emit(result, connector.NoTimestamp)
			}
			return err
		})
	})
}

// Enrich adds the operator of table.Enrich. enrich calls the function of the user with a record and its row, which
// may be nil, and sets *result, which has the type out.
func Enrich(c *declare.Call, t *Table, out *erased.Type, enrich func(record, row, result erased.Ref)) declare.Stream {
	c.Load, c.Lookup = graph.LoadSecondFirst, true
	return addCopy(c, t, out, func(k *keyed, rows *storedRows) {
		result := out.NewPadded()
		k.open = k.countPairs
		k.In[0].Receive = k.Loop(func(records *stage.Rows, i int) error {
			row, err := rows.get()
			if err != nil {
				return err
			}
			if row.IsNil() {
				k.pairs.Alone++
			} else {
				k.pairs.Found++
			}
			return k.Context.Try(func() error {
				enrich(records.Val(i), row, result)
				k.Main.Emit(result, records.Times[i])
				return nil
			})
		})
		k.In[1].Receive = k.changes(t.Type, func(in change, _ uint32) error { return rows.set(in.value) })
	})
}
