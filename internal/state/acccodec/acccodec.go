// Package acccodec turns an accumulator with pointers, such as a struct with a string, into a flat accumulator.
// State memory holds no Go pointers, so each call of the aggregator decodes the value, and each change encodes it
// again. Operators see only a []byte. docs/internals/format/aggregates.md specifies its bytes.
//
// # Invariants
//
//   - An empty accumulator has the value of Init.
//   - A change that fails or panics leaves the bytes as they were.
//   - A decoded value shares no memory with the bytes or with another value, so a result may keep its parts.
package acccodec

import (
	"fmt"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
)

// Coder encodes the accumulators of one aggregator. It is safe for concurrent use.
type Coder struct {
	typ    *anycodec.Type
	format codec.Format
	init   func(value erased.Ref)
	// frames holds values of the type *frame, because all subtasks share a Coder.
	frames sync.Pool
}

// frame holds the buffers and the variables of one call. The variables are zero between calls.
type frame struct {
	cell.Representation
	value, other erased.Ref
}

// New returns the coder of the accumulators of a type, which init initializes. It returns nil if the type needs
// none because it is a []byte or has no pointers, and an error if state cannot store the type.
func New(typ *anycodec.Type, init func(value erased.Ref)) (*Coder, error) {
	r, err := cell.AccumulatorRepresentation(typ)
	if err != nil || !r.EncodesAccumulators() {
		return nil, err
	}
	return &Coder{typ: typ, format: r.Place.Format, init: init}, nil
}

// Schema describes the accumulators of a, whose coder c is.
func (c *Coder) Schema(a accschema.Aggregator) accschema.Schema {
	s := accschema.Encoded(a, c.format)
	if schema.FormOf(c.format.Schema).Base == schema.MessageJSONBase {
		r, _ := cell.AccumulatorRepresentation(c.typ) // New has checked the type.
		s.Replaced = &accschema.Schema{Value: r.Codec.DefaultFormat()}
	}
	return s
}

// IsVerbatim is that method of cell.Representation.
func (c *Coder) IsVerbatim() bool {
	r, _ := cell.AccumulatorRepresentation(c.typ) // New has checked the type.
	return r.IsVerbatim()
}

func (c *Coder) frame() *frame {
	if f, ok := c.frames.Get().(*frame); ok {
		return f
	}
	r, _ := cell.AccumulatorRepresentation(c.typ) // New has checked the type.
	return &frame{r, c.typ.NewPadded(), c.typ.NewPadded()}
}

func (c *Coder) release(f *frame) {
	c.typ.Clear(f.value)
	c.frames.Put(f)
}

// Load decodes an accumulator into the zero value at value. Its error matches entry.ErrDecode.
func (c *Coder) Load(value erased.Ref, acc []byte) error {
	f := c.frame()
	defer c.frames.Put(f)
	return c.load(f, value, acc)
}

func (c *Coder) load(f *frame, value erased.Ref, acc []byte) error {
	if len(acc) == 0 {
		c.init(value)
		return nil
	}
	return f.decode(value, acc)
}

func (f *frame) decode(value erased.Ref, acc []byte) (err error) {
	defer func() { // A user's function on the stack must not recover the panic, or blame its record.
		if p := recover(); p != nil {
			err = fmt.Errorf("%w the accumulator %s: panic: %v", entry.ErrDecode, f.Type, p)
		}
	}()
	encoded, err := accformat.CutEncoded(acc)
	if err != nil {
		return fmt.Errorf("%w a %s: %w", entry.ErrDecode, f.Type, err)
	}
	return f.Decode(encoded, nil, value)
}

// Append appends the accumulator that holds a value. After an error it returns dst, whose capacity is unchanged too.
func (c *Coder) Append(dst []byte, value erased.Ref) ([]byte, error) {
	f := c.frame()
	defer c.frames.Put(f)
	return f.append(dst, value)
}

func (f *frame) append(dst []byte, value erased.Ref) ([]byte, error) {
	encoded, err := f.Bytes(value)
	if err != nil {
		return dst, fmt.Errorf("store the accumulator: %w", err)
	}
	return accformat.AppendEncoded(dst, encoded), nil
}

// Value returns a new variable with the value of an accumulator. It panics if it cannot decode the accumulator,
// because the method Result of an aggregator has no error, and "no result" would drop the output silently.
func (c *Coder) Value(acc []byte) erased.Ref {
	value := c.typ.New()
	if err := c.Load(value, acc); err != nil {
		panic(err)
	}
	return value
}

// Update lets change modify the value of an accumulator. change must not keep its argument.
func (c *Coder) Update(acc *[]byte, change func(value erased.Ref) error) error {
	f := c.frame()
	defer c.release(f)
	return c.update(f, acc, change)
}

func (c *Coder) update(f *frame, acc *[]byte, change func(value erased.Ref) error) error {
	if err := c.load(f, f.value, *acc); err != nil {
		return err
	}
	if err := change(f.value); err != nil {
		return err
	}
	changed, err := f.append((*acc)[:0], f.value)
	if err == nil {
		*acc = changed
	}
	return err
}

// Reset is Init for the []byte at acc.
func Reset(acc erased.Ref) {
	b := erased.As[[]byte](acc)
	*b = (*b)[:0]
}

// Adding turns the Add of values into that of the []byte at acc.
func (c *Coder) Adding(add func(value, record erased.Ref) error) func(acc, record erased.Ref) error {
	return func(acc, record erased.Ref) error {
		return c.Update(erased.As[[]byte](acc), func(value erased.Ref) error { return add(value, record) })
	}
}

// Merging is Adding for Merge.
func (c *Coder) Merging(merge func(value, other erased.Ref) error) func(acc, other erased.Ref) error {
	return func(acc, other erased.Ref) error {
		src := *erased.As[[]byte](other)
		if len(src) == 0 {
			return nil
		}
		f := c.frame()
		defer c.release(f)
		defer c.typ.Clear(f.other)
		if err := f.decode(f.other, src); err != nil {
			return err
		}
		return c.update(f, erased.As[[]byte](acc), func(value erased.Ref) error { return merge(value, f.other) })
	}
}
