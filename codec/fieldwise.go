package codec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/internal/avroplan"
	"github.com/weirstream/weir/internal/schema"
)

// fieldwiseDoc is the "doc" of the root record of a fieldwise schema. It
// distinguishes these schemas from those that Lossy writes.
const fieldwiseDoc = "weir: embedded fields are stored by name"

// fieldwise stores the types of which the Avro and JSON libraries would lose a
// part. It writes Avro in which an embedded field is a field like any other.
type fieldwise[T any] struct {
	plan   *avroplan.Plan // the fast path; nil if the type has none
	root   *fieldPlan
	format Format
	// lossy is Lossy[T], or nil if that refuses the type.
	lossy Codec[T]
}

// newFieldwise returns the codec of T. lossy is the codec that would lose a part
// of T, or nil; lossyName is its constructor, and loss describes that part.
func newFieldwise[T any](lossy Codec[T], lossyName, loss string) (Codec[T], error) {
	t := reflect.TypeFor[T]()
	root, format, err := planFieldwise(t)
	if err != nil && lossy != nil {
		err = fmt.Errorf("%w. Earlier releases accepted this type and stored only a part of it (%s): "+
			"codec.%s[%s] opens that state, as the state's codec or as the old codec of a migration", err, loss, lossyName, t)
	}
	if err != nil {
		return nil, err
	}
	c := fieldwise[T]{avroplan.Fieldwise(t), root, format, lossy}
	if lossy == nil {
		return c, nil
	}
	return withFallback[T]{c}, nil
}

// withFallback also decodes the bytes of earlier releases. Records in a topic or a file
// carry no format that would identify them.
type withFallback[T any] struct{ fieldwise[T] }

func (c withFallback[T]) Decode(src []byte) (T, error) {
	v, err := c.fieldwise.Decode(src)
	if err != nil {
		if old, oldErr := c.lossy.Decode(src); oldErr == nil {
			return old, nil
		}
	}
	return v, err
}

func planFieldwise(t reflect.Type) (*fieldPlan, Format, error) {
	p := &planner{records: map[reflect.Type]*fieldPlan{}, names: map[string]bool{boxName: true}}
	root, tree, err := p.plan(t, t.String(), 0)
	if err != nil {
		return nil, Format{}, err
	}
	record, _ := tree.(object)
	if root.kind != recordNode {
		record = object{"type": "record", "name": boxName, "fields": []object{{"name": boxName, "type": tree}}}
	}
	record["doc"] = fieldwiseDoc
	text, err := json.Marshal(record)
	if err == nil {
		err = checkSchema(string(text))
	}
	if err != nil {
		return nil, Format{}, fmt.Errorf("no Avro schema for %s: %w; correct its avro tags, or give it a codec of its own", t, err)
	}
	return root, Format{ID: "avro", Version: 1, Schema: string(text)}, nil
}

func (c fieldwise[T]) Format() Format { return c.format }

func (c fieldwise[T]) Append(dst []byte, v T) ([]byte, error) {
	if c.plan != nil {
		if out, ok := c.plan.Append(dst, unsafe.Pointer(&v)); ok {
			return out, nil
		}
	}
	return c.appendWhole(dst, v)
}

// appendWhole encodes without a plan. It is separate because it moves v to the heap.
func (c fieldwise[T]) appendWhole(dst []byte, v T) ([]byte, error) {
	out, err := c.root.write(dst, reflect.ValueOf(&v).Elem(), 0)
	if err != nil {
		return dst, fmt.Errorf("encode avro: %w", err)
	}
	return out, nil
}

func (c fieldwise[T]) Decode(src []byte) (T, error) {
	if c.plan != nil {
		var v T
		if c.plan.Decode(src, unsafe.Pointer(&v)) {
			return v, nil
		}
	}
	var v T
	if err := c.root.decode(src, reflect.ValueOf(&v).Elem()); err != nil {
		var zero T
		return zero, err
	}
	return v, nil
}

// Lossy returns the codec that earlier releases used for T, or nil. It is for
// package agg, whose accumulators record no format.
func (c fieldwise[T]) Lossy() Codec[T] { return c.lossy }

// LossyFor returns the codec that earlier releases used for T if values in the
// stored format must be read through it, and nil otherwise. It is for package
// state too.
func (c fieldwise[T]) LossyFor(stored Format) Codec[T] {
	if c.lossy == nil || strings.Contains(stored.Schema, fieldwiseDoc) {
		return nil
	}
	if stored == c.lossy.Format() {
		return c.lossy
	}
	// The type has changed since. It may have had no embedded marshaler then.
	t := reflect.TypeFor[T]()
	old, ok := droppedFields(stored, c.lossy.Format(), t)
	if !ok {
		return nil
	}
	// The old encoding puts the fields of embedded structs into the enclosing record. A
	// direct conversion would take them for removed fields.
	if direct, ok := droppedFields(stored, c.format, t); ok && direct <= old {
		return nil
	}
	return c.lossy
}

// lossyFor is LossyFor for any codec.
func lossyFor[T any](c Codec[T], stored Format) Codec[T] {
	if f, ok := c.(interface{ LossyFor(Format) Codec[T] }); ok {
		return f.LossyFor(stored)
	}
	if f, ok := wrappedDefault(c); ok {
		return f.LossyFor(stored)
	}
	return nil
}

// lossyOf is fieldwise.Lossy for any codec.
func lossyOf[T any](c Codec[T]) Codec[T] {
	if f, ok := c.(interface{ Lossy() Codec[T] }); ok {
		return f.Lossy()
	}
	if f, ok := wrappedDefault(c); ok {
		return f.lossy
	}
	return nil
}

// wrappedDefault returns the fieldwise codec of For if c has its format. A wrapper
// hides the methods of that codec, but by its format it declares the same bytes.
func wrappedDefault[T any](c Codec[T]) (f fieldwise[T], ok bool) {
	if c == nil || !strings.Contains(c.Format().Schema, fieldwiseDoc) {
		return f, false
	}
	inner, _ := For[T]() // After an error it is nil.
	w, ok := inner.(withFallback[T])
	f = w.fieldwise
	return f, ok && f.format == c.Format()
}

// droppedFields returns how many fields a conversion from the stored format to the wanted format of
// t drops. ok is false if the schema evolution rules allow no such conversion.
func droppedFields(stored, wanted Format, t reflect.Type) (n int, ok bool) {
	from, to, err := parseSchemas(stored, wanted, t)
	if err != nil || !from.Known() || !to.Known() {
		return 0, false
	}
	if _, err = schema.Convert(from, to, nil); err != nil {
		return 0, false
	}
	return schema.Compare(from, to).Dropped(), true
}
