package codec

import (
	"encoding/binary"
	"reflect"
	"unsafe"
)

// predeclared returns the Codec of t if this package has a constructor for it, and otherwise nil.
func predeclared(t reflect.Type) any {
	switch t {
	case timeType:
		return Time()
	case reflect.TypeFor[[]byte]():
		return Bytes()
	}
	if t.PkgPath() != "" || t.Name() == "" {
		return nil
	}
	if r, _ := scalarReferenceOf(t.Kind()); r != nil {
		return r.codec()
	}
	return nil
}

// scalarKind selects the fast path of a type that is defined from a predeclared type, or of a byte
// array.
type scalarKind uint8

const (
	notScalar scalarKind = iota
	boolScalar
	word8Scalar
	word16Scalar
	word32Scalar
	word64Scalar
	arrayScalar
	stringScalar
	bytesScalar
	stringViewScalar
	bytesViewScalar
)

// scalarCoder returns the coder of a bool, number, string, byte slice or byte array, and nil for
// other types.
func scalarCoder(t reflect.Type) *coder {
	kind := t.Kind()
	switch {
	case reflect.Int <= kind && kind <= reflect.Uint64 && isTextual(t):
		return textCoder(t, appendsText(t), false)
	case (kind == reflect.Slice || kind == reflect.Array) && (t.Elem().Kind() != reflect.Uint8 || isTextual(t.Elem())):
		return nil
	case kind == reflect.Array && t.Len() > 0:
		c := newCoder(t, fixedFormat("fixed", t.Len()), byteArray{})
		c.scalar = arrayScalar
		return c
	}
	r, fast := scalarReferenceOf(kind)
	if r == nil {
		return nil
	}
	c := newCoder(t, r.Format(), r)
	if fast != word64Scalar || t.Size() == 8 { // An int may be 32 bits wide.
		c.scalar = fast
	}
	return c
}

// scalarReference is the reference for the types with the memory layout of a predeclared type.
type scalarReference interface {
	reference
	Format() Format
	// codec returns the Codec of the predeclared type.
	codec() any
}

// scalarReferenceOf returns nil if the kind is not scalar. A slice must be a byte slice.
func scalarReferenceOf(kind reflect.Kind) (scalarReference, scalarKind) {
	switch kind {
	case reflect.Bool:
		return like(Bool()), boolScalar
	case reflect.Int:
		return like(Int()), word64Scalar
	case reflect.Int8:
		return like(Int8()), word8Scalar
	case reflect.Int16:
		return like(Int16()), word16Scalar
	case reflect.Int32:
		return like(Int32()), word32Scalar
	case reflect.Int64:
		return like(Int64()), word64Scalar
	case reflect.Uint:
		return like(Uint()), word64Scalar
	case reflect.Uint8:
		return like(Uint8()), word8Scalar
	case reflect.Uint16:
		return like(Uint16()), word16Scalar
	case reflect.Uint32:
		return like(Uint32()), word32Scalar
	case reflect.Uint64:
		return like(Uint64()), word64Scalar
	case reflect.Float32:
		return like(Float32()), word32Scalar
	case reflect.Float64:
		return like(Float64()), word64Scalar
	case reflect.String:
		return like(String()), stringScalar
	case reflect.Slice:
		return like(Bytes()), bytesScalar
	}
	return nil, notScalar
}

func like[T any](c Codec[T]) scalarReference { return &sameLayout[T]{c} }

type sameLayout[T any] struct{ c Codec[T] }

func (r *sameLayout[T]) Format() Format { return r.c.Format() }
func (r *sameLayout[T]) codec() any     { return r.c }

func (r *sameLayout[T]) append(dst []byte, v any) ([]byte, error) {
	return r.c.Append(dst, *(*T)(reflect.ValueOf(v).UnsafePointer()))
}

func (r *sameLayout[T]) decode(src []byte, v any) (err error) {
	*(*T)(reflect.ValueOf(v).UnsafePointer()), err = r.c.Decode(src)
	return err
}

// byteArray is the reference for byte arrays.
type byteArray struct{}

func (byteArray) append(dst []byte, v any) ([]byte, error) {
	return append(dst, reflect.ValueOf(v).Elem().Bytes()...), nil
}

func (byteArray) decode(src []byte, v any) error {
	b := reflect.ValueOf(v).Elem().Bytes()
	if len(src) != len(b) {
		return wrongSize("fixed", len(src), len(b))
	}
	copy(b, src)
	return nil
}

func (c *coder) appendScalar(dst []byte, v unsafe.Pointer) ([]byte, bool) {
	switch c.scalar {
	case boolScalar, word8Scalar:
		return append(dst, *(*byte)(v)), true
	case word16Scalar:
		return binary.LittleEndian.AppendUint16(dst, *(*uint16)(v)), true
	case word32Scalar:
		return binary.LittleEndian.AppendUint32(dst, *(*uint32)(v)), true
	case word64Scalar:
		return binary.LittleEndian.AppendUint64(dst, *(*uint64)(v)), true
	case arrayScalar:
		return append(dst, unsafe.Slice((*byte)(v), c.size)...), true
	case stringScalar, stringViewScalar:
		return append(dst, *(*string)(v)...), true
	case bytesScalar, bytesViewScalar:
		return append(dst, *(*[]byte)(v)...), true
	}
	return nil, false
}

func (c *coder) decodeScalar(src []byte, v unsafe.Pointer) bool {
	if c.scalar <= arrayScalar && len(src) != c.format.Size {
		return false
	}
	switch c.scalar {
	case notScalar:
		return false
	case boolScalar:
		*(*bool)(v) = src[0] == 1
		return src[0] <= 1
	case word8Scalar:
		*(*byte)(v) = src[0]
	case word16Scalar:
		*(*uint16)(v) = binary.LittleEndian.Uint16(src)
	case word32Scalar:
		*(*uint32)(v) = binary.LittleEndian.Uint32(src)
	case word64Scalar:
		*(*uint64)(v) = binary.LittleEndian.Uint64(src)
	case arrayScalar:
		copy(unsafe.Slice((*byte)(v), c.size), src)
	case stringScalar:
		*(*string)(v) = string(src)
	case bytesScalar:
		*(*[]byte)(v) = append([]byte{}, src...)
	case stringViewScalar:
		*(*string)(v), _ = textView[string]{}.Decode(src)
	case bytesViewScalar:
		*(*[]byte)(v), _ = blobView[[]byte]{}.Decode(src)
	}
	return true
}

// view returns a copy of the coder of a string or a byte slice whose values alias the source bytes.
func (c *coder) view() *coder {
	view := *c
	view.scalar = stringViewScalar
	if c.scalar == bytesScalar {
		view.scalar = bytesViewScalar
	}
	return &view
}
