package codec

import (
	"encoding"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// textual is the reference for types that implement encoding.TextMarshaler and, by pointer,
// encoding.TextUnmarshaler.
type textual struct {
	// appends is true if AppendText is used in place of MarshalText.
	appends bool
	// allocates is true if embedded pointers are allocated before decoding.
	allocates bool
}

func textCoder(t reflect.Type, appends, allocates bool) *coder {
	return newCoder(t, Format{ID: "text", Version: 1}, &textual{appends, allocates})
}

func (r *textual) append(dst []byte, v any) ([]byte, error) {
	if r.appends {
		return v.(encoding.TextAppender).AppendText(dst)
	}
	b, err := v.(encoding.TextMarshaler).MarshalText()
	return append(dst, b...), err
}

func (r *textual) decode(src []byte, v any) error { return r.decodeFrom(marshaler.Stored, src, v) }

func (r *textual) decodeFrom(from marshaler.Origin, src []byte, v any) error {
	if r.allocates {
		allocateEmbedded(reflect.ValueOf(v).Elem(), reflect.TypeFor[encoding.TextUnmarshaler]())
	}
	err := v.(encoding.TextUnmarshaler).UnmarshalText(src)
	if err := marshaler.ByText.AcceptZero(src, v, from, err); err != nil {
		return &DecodeError{Format: "text", Offset: len(src), Err: fmt.Errorf("%v: %w", reflect.TypeOf(v).Elem(), err)}
	}
	return nil
}

// binaryForm is the reference for types that implement encoding.BinaryMarshaler and, by pointer,
// encoding.BinaryUnmarshaler.
type binaryForm struct {
	// allocates is true if embedded pointers are allocated before decoding.
	allocates bool
}

func binaryCoder(t reflect.Type, allocates bool) *coder {
	return newCoder(t, Format{ID: "binary", Version: 1}, &binaryForm{allocates})
}

func (*binaryForm) append(dst []byte, v any) ([]byte, error) {
	b, err := v.(encoding.BinaryMarshaler).MarshalBinary()
	return append(dst, b...), err
}

func (r *binaryForm) decode(src []byte, v any) error { return r.decodeFrom(marshaler.Stored, src, v) }

func (r *binaryForm) decodeFrom(from marshaler.Origin, src []byte, v any) error {
	if r.allocates {
		allocateEmbedded(reflect.ValueOf(v).Elem(), reflect.TypeFor[encoding.BinaryUnmarshaler]())
	}
	err := v.(encoding.BinaryUnmarshaler).UnmarshalBinary(src)
	if err := marshaler.ByBinary.AcceptZero(src, v, from, err); err != nil {
		return &DecodeError{Format: "binary", Offset: len(src), Err: fmt.Errorf("%v: %w", reflect.TypeOf(v).Elem(), err)}
	}
	return nil
}

// isTextual reports whether *t marshals to text and back.
func isTextual(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) &&
		p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// appendsText reports whether *t has AppendText, declared or promoted.
func appendsText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextAppender]())
}

// isBinary reports whether *t marshals to bytes and back.
func isBinary(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) &&
		p.Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]())
}
