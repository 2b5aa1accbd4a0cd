package codec

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// fieldwiseDoc is the "doc" of the root record of a fieldwise schema. It
// distinguishes these schemas from those that Lossy writes.
const fieldwiseDoc = "weir: embedded fields are stored by name"

// fieldwise is the reference for the types of which the Avro and JSON libraries would
// lose a part. It writes Avro in which an embedded field is a field like any other.
type fieldwise struct {
	root *fieldPlan
	// lossy, if not nil, decodes the bytes of earlier releases. Records in a topic or a
	// file carry no format that would identify them.
	lossy *coder
}

// fieldwiseCoder returns the coder of t. lossy is the coder that would lose a part
// of t, or nil; lossyName is its constructor, and loss describes that part.
func fieldwiseCoder(t reflect.Type, lossy *coder, lossyName, loss string) (*coder, error) {
	root, format, err := planFieldwise(t)
	if err != nil && lossy != nil {
		err = fmt.Errorf("%w. Earlier releases accepted this type and stored only a part of it (%s): "+
			"codec.%s[%s] opens that state, as the state's codec or as the old codec of a migration", err, loss, lossyName, t)
	}
	if err != nil {
		return nil, err
	}
	c := newCoder(t, format, fieldwise{root, lossy})
	c.avro, c.lossy = avroplan.Fieldwise(t), lossy
	return c, nil
}

func planFieldwise(t reflect.Type) (*fieldPlan, Format, error) {
	return newPlanner(false).root(t, fieldwiseDoc)
}

// root returns the plan and the format of t. doc becomes the "doc" of the root record.
func (p *planner) root(t reflect.Type, doc string) (*fieldPlan, Format, error) {
	root, tree, err := p.plan(t, t.String(), 0)
	if err != nil {
		return nil, Format{}, err
	}
	record, _ := tree.(object)
	if root.kind != recordNode {
		record = object{"type": "record", "name": boxName, "fields": []object{{"name": boxName, "type": tree}}}
	}
	record["doc"] = doc
	if p.layout != nil && p.layout.Hidden != nil {
		record[exact.HiddenKey] = p.layout.Hidden
	}
	text, err := json.Marshal(record)
	if err == nil {
		err = checkSchema(string(text))
	}
	if err != nil {
		return nil, Format{}, fmt.Errorf("no Avro schema for %s: %w; correct its avro tags, or give it a codec of its own", t, err)
	}
	return root, Format{ID: "avro", Version: 1, Schema: string(text)}, nil
}

func (f fieldwise) append(dst []byte, v any) ([]byte, error) {
	out, err := f.root.write(dst, reflect.ValueOf(v).Elem(), 0)
	if err != nil {
		return dst, fmt.Errorf("encode avro: %w", err)
	}
	return out, nil
}

func (f fieldwise) decode(src []byte, v any) error { return f.decodeFrom(marshaler.Stored, src, v) }

func (f fieldwise) decodeFrom(from marshaler.Origin, src []byte, v any) error {
	value := reflect.ValueOf(v).Elem()
	err := f.root.decodeWith(fieldReader{from: from}, src, value)
	if err == nil || f.lossy == nil {
		return err
	}
	value.SetZero()
	if f.lossy.decodeFast(from, src, value.Addr().UnsafePointer()) {
		return nil
	}
	value.SetZero()
	if decodeFrom(f.lossy.reference, from, src, v) == nil {
		return nil
	}
	return err
}

// lossyFor returns c.lossy if values in the stored format must be read through it, and
// nil otherwise.
func (c *coder) lossyFor(stored Format) *coder {
	if c.replaced != nil {
		return c.replaced.lossyFor(stored)
	}
	if c.lossy == nil || strings.Contains(stored.Schema, fieldwiseDoc) {
		return nil
	}
	if stored == c.lossy.format {
		return c.lossy
	}
	// The type has changed since. It may have had no embedded marshaler then.
	old, ok := droppedFields(stored, c.lossy.format, c.typ)
	if !ok {
		return nil
	}
	// The old encoding puts the fields of embedded structs into the enclosing record. A
	// direct conversion would take them for removed fields.
	if direct, ok := droppedFields(stored, c.format, c.typ); ok && direct <= old {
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

// lossyOf is Lossy for any codec.
func lossyOf[T any](c Codec[T]) Codec[T] {
	if f, ok := c.(interface{ Lossy() Codec[T] }); ok {
		return f.Lossy()
	}
	if f, ok := wrappedDefault(c); ok {
		return f.Lossy()
	}
	return nil
}

// wrappedDefault returns the fieldwise codec of For if c has its format. A wrapper
// hides the methods of that codec, but by its format it declares the same bytes.
func wrappedDefault[T any](c Codec[T]) (f *typed[T], ok bool) {
	if c == nil || !strings.Contains(c.Format().Schema, fieldwiseDoc) {
		return f, false
	}
	inner, _ := For[T]() // After an error it is nil.
	f, ok = inner.(*typed[T])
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
