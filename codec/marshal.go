package codec

import (
	"encoding"
	"fmt"
	"reflect"
)

// textual is the codec of types that implement encoding.TextMarshaler and, by pointer,
// encoding.TextUnmarshaler.
type textual[T any] struct {
	// appends is true if AppendText is used in place of MarshalText.
	appends bool
	// allocates is true if embedded pointers are allocated before decoding.
	allocates bool
}

func (textual[T]) Format() Format { return Format{ID: "text", Version: 1} }

func (c textual[T]) Append(dst []byte, v T) ([]byte, error) {
	if c.appends {
		return any(&v).(encoding.TextAppender).AppendText(dst)
	}
	b, err := any(&v).(encoding.TextMarshaler).MarshalText()
	return append(dst, b...), err
}

func (c textual[T]) Decode(src []byte) (v T, err error) {
	if c.allocates {
		allocateEmbedded(reflect.ValueOf(&v).Elem(), reflect.TypeFor[encoding.TextUnmarshaler]())
	}
	if err := any(&v).(encoding.TextUnmarshaler).UnmarshalText(src); err != nil {
		var zero T
		return zero, &DecodeError{Format: "text", Offset: len(src), Err: fmt.Errorf("%T: %w", v, err)}
	}
	return v, nil
}

// binaryForm is the codec of types that implement encoding.BinaryMarshaler and, by pointer,
// encoding.BinaryUnmarshaler.
type binaryForm[T any] struct {
	// allocates is true if embedded pointers are allocated before decoding.
	allocates bool
}

func (binaryForm[T]) Format() Format { return Format{ID: "binary", Version: 1} }

func (binaryForm[T]) Append(dst []byte, v T) ([]byte, error) {
	b, err := any(&v).(encoding.BinaryMarshaler).MarshalBinary()
	return append(dst, b...), err
}

func (c binaryForm[T]) Decode(src []byte) (v T, err error) {
	if c.allocates {
		allocateEmbedded(reflect.ValueOf(&v).Elem(), reflect.TypeFor[encoding.BinaryUnmarshaler]())
	}
	if err := any(&v).(encoding.BinaryUnmarshaler).UnmarshalBinary(src); err != nil {
		var zero T
		return zero, &DecodeError{Format: "binary", Offset: len(src), Err: fmt.Errorf("%T: %w", v, err)}
	}
	return v, nil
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
