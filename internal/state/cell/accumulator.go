package cell

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// AccumulatorRepresentation returns the representation of the accumulators of a type. One without pointers keeps
// its Go memory layout, so enumerations in it are stored by number.
//
// An accumulator with pointers, other than a []byte, has the form of a table's rows. It is encoded between any two
// calls of its aggregator, and that form keeps nil and time zones, so a test such as acc.Items == nil still works.
func AccumulatorRepresentation(typ *anycodec.Type) (Representation, error) {
	if typ.Reflect == reflect.TypeFor[[]byte]() {
		return newRepresentation(typ, nil)
	}
	if place, err := inMemoryLayout(typ.Reflect); err == nil {
		return Representation{Place: place, Type: typ}, nil
	}
	if typ.Reflect.Kind() == reflect.Interface {
		return Representation{Type: typ}, fmt.Errorf("the accumulator has the interface type %v, which cannot be decoded; name a concrete type", typ)
	}
	f, err := rowRepresentation(typ)
	if err != nil {
		return f, fmt.Errorf("accumulator: %w; only agg.ReduceEncoded takes a codec, so otherwise change the type, or encode it into a []byte yourself", err)
	}
	if schema.FormOf(f.Place.Format.Schema).Base == schema.MessageJSONBase {
		f.Codec = f.Codec.ReadingReplaced() // A restore cannot convert a part of agg.Pair inside an aggregator of the user.
	}
	if f.Codec != nil && f.Codec.Plan != nil {
		f.plan, f.decoder = f.Codec.Plan, f.Codec.Plan.NewDecoder()
	}
	return f, nil
}

// EncodesAccumulators reports whether a result of AccumulatorRepresentation is that of the values within encoded
// accumulators; see package acccodec.
func (f *Representation) EncodesAccumulators() bool { return f.rows }

// AccumulatorConversion returns the conversion of stored accumulators to typ. same is true if an aggregator of the same
// Kind stored them. fresh initializes an empty accumulator. size is the size of stored accumulators, or 0 if it varies.
// conv.Append is nil if no conversion is needed.
func AccumulatorConversion(typ *anycodec.Type, stored codec.Format, same bool, fresh func(erased.Ref), o Options) (size int, conv entry.Conversion, err error) {
	f, err := AccumulatorRepresentation(typ)
	if err != nil {
		return 0, conv, err
	}
	f.fresh = fresh
	c, err := f.storedAccumulator(stored, same, o.Migrations.ofAccumulators())
	return c.Size, entry.Conversion{Append: c.Append, Notes: c.Notes}, err
}

// storedAccumulator is accumulator, except that either side may be an encoded accumulator.
func (f *Representation) storedAccumulator(stored codec.Format, same bool, chain Migrations) (Conversion, error) {
	if _, err := accschema.OfFormat(stored); err != nil {
		return Conversion{}, err
	}
	format, wasEncoded := accschema.ValueFormat(stored)
	c, err := f.accumulator(format, same, chain)
	if err != nil {
		return Conversion{}, err
	}
	if wasEncoded {
		c.Size = 0
	}
	if wasEncoded == f.EncodesAccumulators() && (c.Append == nil || !wasEncoded) {
		return c, nil
	}
	convert := c.Append
	c.Append = func(dst, src []byte) (_ []byte, err error) {
		if wasEncoded && len(src) == 0 {
			return f.appendEmpty(dst)
		}
		if wasEncoded {
			src, err = accformat.CutEncoded(src)
		}
		if err == nil && convert != nil {
			src, err = convert(nil, src)
		}
		if err != nil {
			return dst, err
		}
		if f.EncodesAccumulators() {
			return accformat.AppendEncoded(dst, src), nil
		}
		return append(dst, src...), nil
	}
	return c, nil
}

// appendEmpty appends an accumulator that has the value of Init.
func (f *Representation) appendEmpty(dst []byte) ([]byte, error) {
	if f.EncodesAccumulators() {
		return dst, nil
	}
	v := f.Type.New()
	if f.fresh != nil {
		f.fresh(v)
	}
	b, err := f.canonical(v)
	return append(dst, b...), err
}

// NewAccumulator returns the cell of an aggregating state. The caller declares its field, and calls InitAccumulator.
func NewAccumulator(r *Registry, name string, o Options) Single {
	o.Migrations = o.Migrations.ofAccumulators()
	c := Single{cell: r.cell(o)}
	c.Field = &entry.Field{Name: name, Kind: entry.Aggregating, TTL: o.TTL.On()}
	return c
}

// InitAccumulator completes the field for the accumulators of a, which have the type typ. fresh initializes an empty
// accumulator. If the type needs an acccodec.Coder, the cell holds the []byte of that coder.
func (c *Single) InitAccumulator(a accschema.Aggregator, typ *anycodec.Type, fresh func(acc erased.Ref)) error {
	f, err := AccumulatorRepresentation(typ)
	if err != nil {
		return err
	}
	if err := c.migrations.Check(typ.Reflect); err != nil {
		return err
	}
	f.fresh = fresh
	c.Representation = f
	if f.EncodesAccumulators() {
		c.Representation, _ = AccumulatorRepresentation(anycodec.TypeOf[[]byte]()) // State can store that type.
	}
	c.adopt()
	c.Field.Detail = a.Kind()
	c.Field.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		conv, err := c.convertBy(f.storedAccumulator, stored)
		conv.Notes = append(conv.Notes, accschema.WrappedNotes(a, stored.Format)...)
		return conv, err
	}
	switch {
	case f.EncodesAccumulators():
		c.Field.Format.Schema = accschema.Encoded(a, f.Place.Format).Text()
	case f.Place.Class == Bytes:
		c.describeContents(a)
	}
	return nil
}

// describeContents stores the schema of a []byte accumulator, and lets its aggregator convert it.
func (c *Single) describeContents(a accschema.Aggregator) {
	fromOtherType := c.Field.Convert
	c.Field.Format.Schema = accschema.Text(a)
	c.Field.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if !accschema.IsFlat(stored.Format) {
			return fromOtherType(stored)
		}
		conv, err := accschema.MigrateOrConvert(a, stored.Detail, stored.Format.Schema, func() (entry.Conversion, error) {
			m, err := c.accumulator(stored.Format, false, c.migrations)
			return entry.Conversion{Append: m.Append, Notes: m.Notes}, err
		})
		return Conversion{Append: conv.Append, Notes: conv.Notes}.field(stored.TTL, conv.Append), err
	}
}
