package codec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/protoshape"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Resolver is a codec with its own rules for reading values that older versions of the codec have
// written.
type Resolver[T any] interface {
	Codec[T]
	// Resolve returns a codec that decodes the stored format and encodes in the receiver's format.
	// Its errors wrap ErrIncompatible.
	Resolve(stored Format) (Codec[T], error)
}

// Resolve returns a codec that decodes values of the stored format and encodes in the format of c.
// If the formats are equal, it returns c. If c is a Resolver, it returns the result of c.Resolve.
// Otherwise it reads values that the codecs of this package wrote for an older version of the type,
// by these rules:
//
//   - Integers and floats may be widened, as long as every value is preserved.
//   - Struct fields may be added, removed, reordered and renamed. A new field is zero, or has the
//     default in its tag. The tag avro:"new,alias=old" gives the old name of a renamed field. A
//     struct that keeps none of its fields is rejected.
//   - A value may become a pointer to that value.
//   - string and []byte are interchangeable.
//   - Values that were stored as JSON are read as JSON. Decode fails if it would round a number, change
//     the length of a list, or read null as zero.
//   - A JSON codec reads values that were stored as Avro. The tag json:"old" then gives the old name
//     of a field. Decode fails for a value of which JSON would lose a part.
//   - The codec of For reads values that Lossy has written, with the lost fields zero.
//   - The same rules apply to the values that state and tables have stored field by field.
//
// The error wraps ErrIncompatible, and names both formats and the fields that differ.
func Resolve[T any](c Codec[T], stored Format) (Codec[T], error) {
	wanted := c.Format()
	if stored == wanted {
		return c, nil
	}
	if r, ok := c.(Resolver[T]); ok {
		return r.Resolve(stored)
	}
	if lossy := lossyFor(c, stored); lossy != nil {
		old, err := Resolve(lossy, stored)
		if err != nil {
			return nil, err
		}
		return &withDecoder[T]{c, old.Decode, change.NotesOf(old)}, nil
	}
	decode, notes, err := newCoder(reflect.TypeOf((*T)(nil)).Elem(), wanted, referenceFuncs{
		func(dst []byte, v any) ([]byte, error) { return c.Append(dst, *v.(*T)) },
		func(src []byte, v any) (err error) {
			*v.(*T), err = readback.Decode(c, src)
			return err
		},
	}).resolve(stored)
	switch {
	case err != nil:
		return nil, err
	case decode == nil:
		return c, nil
	}
	return &withDecoder[T]{c, func(src []byte) (v T, err error) {
		err = decode(src, &v)
		return v, err
	}, notes}, nil
}

// decoder decodes into the zero value to which v points.
type decoder func(src []byte, v any) error

// referenceFuncs is a reference that consists of two functions.
type referenceFuncs struct {
	appendFunc func(dst []byte, v any) ([]byte, error)
	decodeFunc decoder
}

func (r referenceFuncs) append(dst []byte, v any) ([]byte, error) { return r.appendFunc(dst, v) }
func (r referenceFuncs) decode(src []byte, v any) error           { return r.decodeFunc(src, v) }

// decode is DecodeInto as a decoder.
func (c *coder) decode(src []byte, v any) error {
	return c.DecodeInto(src, erased.RefOf(reflect.ValueOf(v)))
}

// resolve applies the rules of Resolve. The decoder is nil if c reads the stored format as it is.
func (c *coder) resolve(stored Format) (decoder, []change.Note, error) {
	decode, notes, err := c.findDecoder(stored)
	if decode != nil && stored.ID == "avro" && c.format.ID == "avro" {
		notes = append(notes, exact.NewlyOmitted(c.typ, stored.Schema, c.format.Schema)...)
	}
	return decode, notes, err
}

func (c *coder) findDecoder(stored Format) (decoder, []change.Note, error) {
	wanted := c.format
	if stored == wanted {
		return nil, nil, nil
	}
	if m := rootMessage(c.typ); m != nil && c.layout != nil && stored.ID == protoshape.FormatID && stored.Version == 1 {
		decode, err := c.resolveMessage(m, stored)
		return decode, nil, err
	}
	if other := formReader(c.typ, stored, wanted); other != nil {
		if schema.FormOf(wanted.Schema).Base == schema.MessageJSONBase {
			return c.resolveMessageJSON(other, stored)
		}
		return other.reading(other.withFresh(c.fresh).convert(stored, schema.FormOf(wanted.Schema).Base == schema.JSONBase))
	}
	if c.layout != nil && schema.FormOf(stored.Schema) == (schema.Form{}) {
		return c.resolveDefault(stored)
	}
	if lossy := c.lossyFor(stored); lossy != nil {
		return lossy.reading(lossy.resolve(stored))
	}
	if stored.ID == "json" && stored.Version == 1 && wanted.ID == "avro" {
		return exactJSON(c.typ), nil, nil
	}
	if wanted.ID == "json" && wanted.Version == 1 && hasFields(stored) {
		return c.resolveToJSON(stored)
	}
	return c.convert(stored, false)
}

// reading returns the results of c.resolve or c.convert for use by another coder, which always needs a decoder.
func (c *coder) reading(decode decoder, notes []change.Note, err error) (decoder, []change.Note, error) {
	if decode == nil && err == nil {
		decode = c.decode
	}
	return decode, notes, err
}

// convert is resolve by schema evolution alone. If byJSONTags is true, a json tag gives the old name of a field.
func (c *coder) convert(stored Format, byJSONTags bool) (decoder, []change.Note, error) {
	wanted := c.format
	from, to, err := parseSchemas(stored, wanted, c.typ)
	if err != nil || !from.Known() || !to.Known() {
		return nil, nil, incompatible(stored, wanted, err)
	}
	if byJSONTags {
		to = to.AnnotateJSON(c.typ)
	}
	conv, err := schema.Convert(from, to, encodeFresh(c.reference, c.fresh))
	switch {
	case err != nil:
		return nil, nil, incompatible(stored, wanted, err)
	case conv.Same:
		return nil, nil, nil
	}
	return converted(stored, conv, c.decode), conv.Notes, nil
}

// withFresh returns a copy of c with another field fresh, or nil if c is nil.
func (c *coder) withFresh(fresh any) *coder {
	if c == nil {
		return nil
	}
	own := *c
	own.fresh = fresh
	own.replaced = c.replaced.withFresh(fresh)
	return &own
}

// encodeFresh returns the last argument of schema.Convert for a coder.fresh.
func encodeFresh(r reference, fresh any) []byte {
	if fresh == nil {
		return nil
	}
	b, err := r.append(nil, fresh)
	if err != nil { // Such a value, as a nil pointer, has no fields to supply.
		return nil
	}
	return b
}

// converted returns the decoder that applies conv and then decode.
func converted(stored Format, conv *schema.Conversion, decode decoder) decoder {
	return func(src []byte, v any) error {
		b, err := conv.Append(nil, src)
		if err != nil {
			return &DecodeError{Format: stored.ID, Offset: len(src), Err: err}
		}
		return decode(b, v)
	}
}

// exactJSON returns a decoder of JSON that also fails where it would change a value.
func exactJSON(t reflect.Type) decoder { return checkedJSON(t, jsonCoder(t).decode) }

// parseSchemas parses the schemas of a stored format and of the wanted format of t.
func parseSchemas(stored, wanted Format, t reflect.Type) (from, to *schema.Schema, err error) {
	if from, err = schema.Parse(stored.ID, stored.Version, stored.Schema, stored.Size); err != nil {
		return nil, nil, err
	}
	if to, err = schema.Parse(wanted.ID, wanted.Version, wanted.Schema, wanted.Size); err != nil {
		return nil, nil, err
	}
	return from, to.Annotate(t), nil
}

// withDecoder is a codec whose Decode is replaced.
type withDecoder[T any] struct {
	codec  Codec[T]
	decode func(src []byte) (T, error)
	notes  []change.Note
}

// ConversionNotes is for change.NotesOf.
func (r *withDecoder[T]) ConversionNotes() []change.Note { return slices.Clip(r.notes) }

func (r *withDecoder[T]) Format() Format                         { return r.codec.Format() }
func (r *withDecoder[T]) Append(dst []byte, v T) ([]byte, error) { return r.codec.Append(dst, v) }
func (r *withDecoder[T]) Decode(src []byte) (T, error)           { return r.decode(src) }

func incompatible(stored, wanted Format, cause error) error {
	if cause != nil {
		return fmt.Errorf("%w: stored as %s, wanted as %s: %w", ErrIncompatible, stored.Describe(), wanted.Describe(), cause)
	}
	return fmt.Errorf("%w: stored as %s, wanted as %s", ErrIncompatible, stored.Describe(), wanted.Describe())
}

// Describe returns a human-readable description of the format, in the syntax of a Go type if
// possible.
func (f Format) Describe() string {
	tree, err := schema.Parse(f.ID, f.Version, f.Schema, f.Size)
	if err != nil {
		return f.ID + " with a corrupt schema"
	}
	return tree.String()
}
