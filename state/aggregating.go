package state

import (
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/reduction"
)

// Aggregating is a handle on one accumulator per key and the result computed from it.
type Aggregating[In, Acc, Out any] struct{ c *aggregate[In, Acc, Out] }

// aggregate is what the copies of an Aggregating handle share.
type aggregate[In, Acc, Out any] struct {
	base cell.Single
	agg  agg.Aggregator[In, Acc, Out]
	// flat is true if the state holds a byte slice. coder is nil unless that slice encodes the accumulator.
	flat  bool
	coder *acccodec.Coder
	// detach is true if a result could point into the accumulator.
	detach bool
	// combines is true if a function of the user receives stored records.
	combines bool
	// acc is the accumulator being used, or a copy of one that is used in place.
	acc Acc
	// before is a copy of a flat or encoded accumulator during Add.
	before []byte
}

// AggregatingIn declares an aggregating state. agg.Aggregator describes the types that an accumulator
// can have. The Codec option is not allowed.
func AggregatingIn[In, Acc, Out any](r *Registry, name string, a agg.Aggregator[In, Acc, Out], opts ...Option) Aggregating[In, Acc, Out] {
	o := collect(opts)
	c := &aggregate[In, Acc, Out]{base: cell.NewAccumulator(r.core(), name, o), agg: a}
	r.core().Declare(c.base.Field, o, func() error { return c.init(o) })
	return Aggregating[In, Acc, Out]{c}
}

func (c *aggregate[In, Acc, Out]) init(o cell.Options) error {
	if c.agg == nil {
		return errNoAggregator
	}
	if o.Codec != nil {
		return errAccumulatorCodec
	}
	fresh := func(acc erased.Ref) { c.agg.Init(erased.As[Acc](acc)) }
	typ := anycodec.TypeOf[Acc]()
	if err := c.base.InitAccumulator(c.agg, typ, fresh); err != nil {
		return err
	}
	c.coder, _ = acccodec.New(typ, fresh) // InitAccumulator has checked the type.
	c.base.Serve(reflect.TypeFor[Out](), func(acc erased.Ref) any {
		if c.coder != nil {
			acc = c.coder.Value(*erased.As[[]byte](acc))
		}
		if out, ok := c.agg.Result(erased.As[Acc](acc)); ok {
			return out
		}
		return nil
	})
	c.combines = strings.Contains(c.base.Field.Detail, "reduce") || strings.Contains(c.base.Field.Detail, "ranking(")
	c.flat = c.base.Place.Class == cell.Bytes
	c.detach = alias.Possible(reflect.TypeFor[Acc](), reflect.TypeFor[Out]())
	return nil
}

// Add folds v into the accumulator of the current key.
func (s *Aggregating[In, Acc, Out]) Add(v In) error {
	c := s.c
	p := c.base.Cursor.P
	if p == nil {
		return ErrNoKey
	}
	a := c.base.Cursor.Arena
	held := c.base.Field.Has(p)
	if held && c.base.TTL.On() && !c.base.TTL.Visible(*cell.TimeAt(c.base.Field.At(p)), c.base.Cursor.Now) {
		c.base.Clear(p, a)
		held = false
	}
	if c.flat {
		return c.addFlat(p, a, held, v)
	}
	acc := (*Acc)(c.base.Place.Writable(c.base.Slot(p), a, held))
	if !held {
		var zero Acc
		*acc = zero
		c.agg.Init(acc)
	}
	if c.base.Cursor.Diverts {
		return c.addOrUndo(p, acc, held, v)
	}
	c.base.Written(p)
	return c.agg.Add(acc, v)
}

// addOrUndo adds v to a pointer-free accumulator, and leaves the state unchanged if that fails.
func (c *aggregate[In, Acc, Out]) addOrUndo(p entry.Ptr, acc *Acc, held bool, v In) error {
	c.acc = *acc
	failed := true
	defer func() {
		if failed {
			*acc = c.acc
		}
		c.finishAdd(p, held, failed)
	}()
	err := c.combine(acc, held, v)
	failed = err != nil
	return err
}

// finishAdd marks the state as written. A failed Add neither creates the state nor renews its TTL.
func (c *aggregate[In, Acc, Out]) finishAdd(p entry.Ptr, held, failed bool) {
	switch {
	case !failed:
		c.base.Written(p)
	case !held:
		c.base.Clear(p, c.base.Cursor.Arena)
	}
}

// combine adds v to an accumulator that may hold a bad record.
func (c *aggregate[In, Acc, Out]) combine(acc *Acc, held bool, v In) (err error) {
	if !held || !c.combines {
		return c.agg.Add(acc, v)
	}
	returned := false
	defer reduction.CheckStored(&returned, func() { _ = c.agg.Merge(alias.Copy(acc), alias.Copy(acc)) })
	err, returned = c.agg.Add(acc, v), true
	return err
}

func (c *aggregate[In, Acc, Out]) addFlat(p entry.Ptr, a *memory.Arena, held bool, v In) (err error) {
	t := memory.ByteStringAt(c.base.Slot(p))
	if c.coder != nil {
		return c.addEncoded(t, a, held, v)
	}
	if !held {
		t.Init(a, nil, 0)
	}
	b := (*[]byte)(unsafe.Pointer(&c.acc))
	*b = t.Open(a)
	if !held {
		c.agg.Init(&c.acc)
	}
	failed := false
	defer func() { // The job may continue after a panic of Add, which changes the bytes in place.
		if failed {
			*b = c.before
		}
		t.Close(a, *b)
		*b = nil
		c.finishAdd(p, held, failed)
	}()
	if !c.base.Cursor.Diverts {
		return c.agg.Add(&c.acc, v)
	}
	// A failed Add can leave bytes that are no accumulator.
	c.before, failed = append(c.before[:0], *b...), true
	err = c.combine(&c.acc, held, v)
	failed = err != nil
	return err
}

// addEncoded leaves the state unchanged if it fails.
func (c *aggregate[In, Acc, Out]) addEncoded(stored *memory.ByteString, a *memory.Arena, held bool, v In) error {
	c.before = c.before[:0]
	if held {
		c.before = append(c.before, stored.Bytes(a)...)
	}
	err := c.coder.Update(&c.before, func(acc erased.Ref) error {
		return c.combine(erased.As[Acc](acc), held && c.base.Cursor.Diverts, v)
	})
	if err != nil {
		return err
	}
	return c.base.Store(erased.RefTo(&c.before))
}

// Get returns the result, and false if nothing was added or the aggregator
// has no result. The result shares no memory with the state.
func (s *Aggregating[In, Acc, Out]) Get() (out Out, ok bool, err error) {
	c := s.c
	p := c.base.Cursor.P
	if p == nil {
		return out, false, ErrNoKey
	}
	if !c.base.Field.Has(p) {
		return out, false, nil
	}
	a := c.base.Cursor.Arena
	if c.flat { // Result panics if it cannot decode the accumulator.
		defer cell.FailOnPanic(a)
	}
	if !c.base.TTL.On() {
		out, ok = c.result(p, a)
		return out, ok, nil
	}
	if !c.base.IsHidden(*cell.TimeAt(c.base.Field.At(p))) {
		out, ok = c.result(p, a)
	}
	c.base.Read(p)
	return out, ok, nil
}

func (c *aggregate[In, Acc, Out]) result(p entry.Ptr, a *memory.Arena) (out Out, ok bool) {
	if c.coder != nil {
		value := c.coder.Value(memory.ByteStringAt(c.base.Slot(p)).Bytes(a))
		return c.agg.Result(erased.As[Acc](value))
	}
	acc := &c.acc
	switch c.base.Place.Class {
	case cell.Inline:
		acc = (*Acc)(c.base.Slot(p))
	case cell.Block:
		acc = (*Acc)(c.base.Place.BlockAt(c.base.Slot(p), a))
	default:
		*(*[]byte)(unsafe.Pointer(acc)) = memory.ByteStringAt(c.base.Slot(p)).Bytes(a)
	}
	if c.detach {
		acc = alias.Copy(acc)
	}
	out, ok = c.agg.Result(acc)
	if c.flat {
		*(*[]byte)(unsafe.Pointer(&c.acc)) = nil
	}
	return out, ok
}

// Clear removes the accumulator.
func (s *Aggregating[In, Acc, Out]) Clear() error { return s.c.base.Remove() }
