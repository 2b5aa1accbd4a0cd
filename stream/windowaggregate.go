package stream

import (
	"bytes"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// windowAggregate is the typed part of an Aggregate that a windowOp runs. It implements
// windowing.Contents, and receives the records itself in order to use the engine's shortcut.
type windowAggregate[K comparable, In, Acc, Mid, Out any] struct {
	spec  *aggregateSpec[K, In, Acc, Mid, Out]
	in    *windowInput[K, In]
	main  *stage.Emitter[Out]
	table *windowing.Table
	// detach is true if a result could point into the accumulator.
	detach bool
	// acc and other hold flat accumulators while they are used. merged is the accumulator of a
	// window of several rows.
	acc, other, merged Acc
}

// bind is a windowBinder.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) bind(h *windowHost, _ *state.Registry) {
	a := &windowAggregate[K, In, Acc, Mid, Out]{
		spec: s, main: newWindowOutputs[Out](h), table: h.engine.Table,
		detach: alias.Possible(reflect.TypeFor[Acc](), reflect.TypeFor[Mid]()),
	}
	a.in = newWindowInput[K](h, a.store)
	h.contents, h.inputs = a, []windowReceiver{a}
}

func (a *windowAggregate[K, In, Acc, Mid, Out]) Open(c *stage.Context) { a.in.Open(c) }

// ReceiveKeyed implements stage.KeyedReceiver.
func (a *windowAggregate[K, In, Acc, Mid, Out]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	o := a.in.op
	engine, aggregator := o.host.engine, a.spec.agg
	if !engine.HasShortcut() {
		return a.in.ReceiveKeyed(b)
	}
	if err := o.begin(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	vals := b.Vals
	times := b.Times[:len(vals)]
	for i := range vals {
		o.Tick(i)
		o.Seek(i)
		if acc := engine.Shortcut(times[i]); acc == nil {
			if err := a.in.add(b, i); err != nil {
				return err
			}
		} else if err := aggregator.Add((*Acc)(acc), vals[i]); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	return a.main.Err()
}

// write returns the accumulator of a row for a change. keep must follow.
func (a *windowAggregate[K, In, Acc, Mid, Out]) write(row int) *Acc {
	if !a.table.Flat() {
		return (*Acc)(a.table.Write(row))
	}
	*(*[]byte)(unsafe.Pointer(&a.acc)) = a.table.OpenBytes(row)
	return &a.acc
}

func (a *windowAggregate[K, In, Acc, Mid, Out]) keep(row int) {
	if a.table.Flat() {
		a.table.KeepBytes(row, *(*[]byte)(unsafe.Pointer(&a.acc)))
	}
}

// read returns the accumulator of a row, for reading only.
func (a *windowAggregate[K, In, Acc, Mid, Out]) read(row int) *Acc {
	if !a.table.Flat() {
		return (*Acc)(a.table.Read(row))
	}
	*(*[]byte)(unsafe.Pointer(&a.other)) = a.table.ReadBytes(row)
	return &a.other
}

func (a *windowAggregate[K, In, Acc, Mid, Out]) store(row int, v *In) error {
	err := a.spec.agg.Add(a.write(row), *v)
	a.keep(row)
	return err
}

// Init implements windowing.Contents.
func (a *windowAggregate[K, In, Acc, Mid, Out]) Init(row int, _ int64) {
	a.spec.agg.Init(a.write(row))
	a.keep(row)
}

// Merge implements windowing.Contents.
func (a *windowAggregate[K, In, Acc, Mid, Out]) Merge(row int) error {
	err := a.spec.agg.Merge(a.write(row), a.read(row+1))
	a.keep(row)
	return err
}

// Release implements windowing.Contents.
func (a *windowAggregate[K, In, Acc, Mid, Out]) Release(int, int) {}

// Emit implements windowing.Contents.
func (a *windowAggregate[K, In, Acc, Mid, Out]) Emit(w window.Span, i, j int, at int64) error {
	acc, o := a.read(i), a.in.op
	if j > i+1 {
		if err := a.mergeRows(i, j); err != nil {
			return err
		}
		acc = &a.merged
	}
	if n := agg.Skipped(a.spec.agg, acc); n > 0 {
		o.Context.Metrics.Counter("valuesLeftOut").Add(n)
		if a.in.drops.skipped.NeedsExample() {
			a.in.drops.describeLeftOut(o.key, w)
		}
		a.in.drops.skipped.Add(n)
	}
	if a.detach {
		acc = alias.Copy(acc)
	}
	if r, ok := a.spec.agg.Result(acc); ok {
		a.main.Emit(a.spec.emit(o.key, w, r), at)
	}
	return nil
}

// mergeRows merges the rows from i to j-1 into merged.
func (a *windowAggregate[K, In, Acc, Mid, Out]) mergeRows(i, j int) error {
	var flat *[]byte
	if a.table.Flat() {
		flat = (*[]byte)(unsafe.Pointer(&a.merged))
		*flat = (*flat)[:0]
	} else {
		var zero Acc
		a.merged = zero
	}
	a.spec.agg.Init(&a.merged)
	for ; i < j; i++ {
		err := a.spec.agg.Merge(&a.merged, a.read(i))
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
