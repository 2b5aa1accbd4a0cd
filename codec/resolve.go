package codec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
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
		return withDecoder[T]{c, old.Decode, change.NotesOf(old)}, nil
	}
	if stored.ID == "json" && stored.Version == 1 && wanted.ID == "avro" {
		return withDecoder[T]{c, jsonfields.Exact(JSON[T]().Decode), nil}, nil
	}
	if wanted.ID == "json" && wanted.Version == 1 && hasFields(stored) {
		return resolveToJSON(c, stored)
	}
	from, to, err := parseSchemas(stored, wanted, reflect.TypeFor[T]())
	if err != nil {
		return nil, incompatible(stored, wanted, err)
	}
	if !from.Known() || !to.Known() {
		return nil, incompatible(stored, wanted, nil)
	}
	conv, err := schema.Convert(from, to, nil)
	switch {
	case err != nil:
		return nil, incompatible(stored, wanted, err)
	case conv.Same:
		return c, nil
	}
	return withDecoder[T]{c, func(src []byte) (v T, err error) {
		b, err := conv.Append(nil, src)
		if err != nil {
			return v, &DecodeError{Format: stored.ID, Offset: len(src), Err: err}
		}
		return c.Decode(b)
	}, conv.Notes}, nil
}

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
	Codec[T]
	decode func(src []byte) (T, error)
	notes  []change.Note
}

// ConversionNotes is for change.NotesOf.
func (r withDecoder[T]) ConversionNotes() []change.Note { return slices.Clip(r.notes) }

func (r withDecoder[T]) Decode(src []byte) (T, error) { return r.decode(src) }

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
