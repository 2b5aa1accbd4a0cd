package windows

import (
	"bytes"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/window"
)

// accumulators is the general.Contents of an aggregate.
type accumulators struct {
	agg   *aggregator
	in    *input
	table *general.Rows
	// acc and other hold flat accumulators while they are used.
	acc, other []byte
	// merged is the accumulator of a window of several rows.
	merged erased.Ref
	// mergedValue is the same variable.
	mergedValue reflect.Value
}

// bindAccumulators is a binder.
func bindAccumulators(o *generalOp) {
	a := o.agg
	contents := &accumulators{agg: a, table: o.engine.Rows, merged: erased.New(a.acc)}
	contents.mergedValue = contents.merged.Reflect(a.acc).Elem()
	o.contents, contents.in = contents, o.addInput(contents.store)
	contents.in.shortcutLoop = a.generalLoop
}

// write returns the accumulator of a row for a change. keep must follow.
func (a *accumulators) write(row int) erased.Ref {
	if !a.table.Flat() {
		return a.agg.at(a.table.Write(row))
	}
	a.acc = a.table.OpenBytes(row)
	return erased.RefTo(&a.acc)
}

func (a *accumulators) keep(row int) {
	if a.table.Flat() {
		a.table.KeepBytes(row, a.acc)
	}
}

// read returns the accumulator of a row, for reading only.
func (a *accumulators) read(row int) erased.Ref {
	if !a.table.Flat() {
		return a.agg.at(a.table.Read(row))
	}
	a.other = a.table.ReadBytes(row)
	return erased.RefTo(&a.other)
}

func (a *accumulators) store(row int, v erased.Ref) error {
	err := a.agg.add(a.write(row), v)
	a.keep(row)
	return err
}

// Init implements general.Contents.
func (a *accumulators) Init(row int, _ int64) {
	a.agg.init(a.write(row))
	a.keep(row)
}

// Merge implements general.Contents.
func (a *accumulators) Merge(row int) error {
	err := a.agg.merge(a.write(row), a.read(row+1))
	a.keep(row)
	return err
}

// Release implements general.Contents.
func (a *accumulators) Release(int, int) {}

// Emit implements general.Contents.
func (a *accumulators) Emit(f window.Firing, i, j int, at int64) error {
	var acc erased.Ref
	if j == i+1 {
		acc = a.read(i)
	} else if !f.Empty {
		if err := a.mergeRows(i, j); err != nil {
			return err
		}
		acc = a.merged
	}
	return a.in.op.fire(&a.in.drops, a.in.op.key, f, acc, at)
}

// mergeRows merges the rows from i to j-1 into merged.
func (a *accumulators) mergeRows(i, j int) error {
	var flat *[]byte
	if a.table.Flat() {
		flat = erased.As[[]byte](a.merged)
		*flat = (*flat)[:0]
	} else {
		a.mergedValue.SetZero()
	}
	a.agg.init(a.merged)
	for ; i < j; i++ {
		err := a.agg.merge(a.merged, a.read(i))
		// Merge may adopt the bytes of the row. The next Merge would then write into the state.
		if flat != nil && alias.Within(*flat, a.table.ReadBytes(i)) {
			*flat = bytes.Clone(*flat)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
