package agg

// This file implements accschema.Describer for the aggregators that keep a user's type in a []byte.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
)

// uncheckedNote returns the warning for values that a snapshot holds without a schema. Such values
// are always converted, so that the schema of the next snapshot is true of each value.
func uncheckedNote(t reflect.Type) []string {
	return []string{fmt.Sprintf("%sthe snapshot has no schema for %v, so the type cannot be checked; "+
		"if its fields have changed, the values are wrong: restore with the old type first, and change it after the next snapshot", entry.Warning, t)}
}

// recordConversion appends a stored record in the current format. revised is the record's mark.
type recordConversion func(dst, src []byte, revised bool) ([]byte, error)

// from returns the conversion of records in the stored format, or nil if they need no conversion.
func (r recordCodec[T]) from(stored codec.Format) (convert recordConversion, notes []string, err error) {
	if stored == r.Format() {
		return nil, nil, nil
	}
	decode, notes := r.decode, uncheckedNote(reflect.TypeFor[T]())
	if stored != (codec.Format{}) {
		old, err := codec.Resolve(r.Codec, stored)
		if err != nil {
			return nil, nil, fmt.Errorf("its records: %w; give the aggregator a codec from codec.Migrate, or restore with the old type", err)
		}
		decode = func(src []byte, _ bool) (T, error) { return old.Decode(bytes.Clone(src)) }
		notes = []string{"the codec of its records converts them from " + stored.Describe()}
		if _, ok := r.Codec.(codec.Resolver[T]); !ok {
			notes = fieldNotes(stored, r.Format(), reflect.TypeFor[T]())
		}
	}
	return func(dst, src []byte, revised bool) ([]byte, error) {
		v, err := decode(src, revised)
		if err != nil {
			return dst, fmt.Errorf("decode a record of the accumulator: %w; restore with the record type and the codec that stored it", err)
		}
		return r.Append(dst, v)
	}, notes, nil
}

// fieldNotes names the fields of t that are dropped or new, as far as the schemas show them.
func fieldNotes(stored, wanted codec.Format, t reflect.Type) []string {
	from, errFrom := schema.Parse(stored.ID, stored.Version, stored.Schema, stored.Size)
	to, errTo := schema.Parse(wanted.ID, wanted.Version, wanted.Schema, wanted.Size)
	if errFrom == nil && errTo == nil {
		if conv, err := schema.Convert(from, to.Annotate(t), nil); err == nil {
			return conv.Notes
		}
	}
	return nil
}

func (r encoded[T]) AccumulatorSchema() accschema.Schema {
	return accschema.Schema{Records: r.codec.Format()}
}

func (r encoded[T]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	convert, notes, err := r.codec.from(stored.Records)
	if convert == nil {
		return entry.Conversion{}, err
	}
	return entry.Conversion{Notes: notes, Append: func(dst, src []byte) ([]byte, error) {
		return convert(append(dst, r.tag()), src[1:], src[0] == revisedValue)
	}}, nil
}

func (t *topN[T]) AccumulatorSchema() accschema.Schema {
	return accschema.Schema{Records: t.codec.Format()}
}

func (t *topN[T]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	convert, notes, err := t.codec.from(stored.Records)
	if convert == nil {
		return entry.Conversion{}, err
	}
	return entry.Conversion{Notes: notes, Append: func(dst, src []byte) (_ []byte, err error) {
		if !validTop(src) {
			return dst, errTop
		}
		dst = append(dst, src[:topHeader]...)
		for src = src[topHeader:]; len(src) > 0; src = src[entrySize(src, 0):] {
			at, revised := len(dst), binary.LittleEndian.Uint32(src[8:])&revisedBit != 0
			if dst, err = convert(append(dst, src[:entryHeader]...), src[entryHeader:entrySize(src, 0)], revised); err != nil {
				return dst, err
			}
			t.setLength(dst[at:])
		}
		return dst, nil
	}}, nil
}

func (r *ranking[T]) AccumulatorSchema() (s accschema.Schema) {
	if r.err == nil {
		s.Records = r.codec.Format()
	}
	return s
}

// ConvertAccumulator has nothing to convert, because the Kind has a checksum of the records' schema.
func (*ranking[T]) ConvertAccumulator(accschema.Schema) (entry.Conversion, error) {
	return entry.Conversion{}, nil
}

func (a *fieldsAggregator[In, R]) AccumulatorSchema() accschema.Schema {
	return a.set.nested().schema()
}

func (a *fieldsAggregator[In, R]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	return a.set.conversion(stored)
}

func (p *pair[In, AccA, OutA, AccB, OutB]) nested() nestedList {
	return nestedList{nestedOf(p.a, p.left.layout), nestedOf(p.b, p.right.layout)}
}

func (p *pair[In, AccA, OutA, AccB, OutB]) AccumulatorSchema() accschema.Schema {
	return p.nested().schema()
}

func (p *pair[In, AccA, OutA, AccB, OutB]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	return p.nested().conversion(stored, convertPair)
}
