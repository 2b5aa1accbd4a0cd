package codec

import (
	"encoding/binary"
	"fmt"
	"unsafe"
)

// Bool returns a codec that encodes a bool as one byte, 0 or 1.
func Bool() Codec[bool] { return boolean[bool]{} }

// Int returns a codec that encodes an int as eight little-endian bytes, like Int64.
func Int() Codec[int] { return machineInt[int]{} }

// Int8 returns a codec that encodes an int8 as one byte.
func Int8() Codec[int8] { return word8[int8]{"int8"} }

// Int16 returns a codec that encodes an int16 as two little-endian bytes.
func Int16() Codec[int16] { return word16[int16]{"int16"} }

// Int32 returns a codec that encodes an int32 as four little-endian bytes.
func Int32() Codec[int32] { return word32[int32]{"int32"} }

// Int64 returns a codec that encodes an int64 as eight little-endian bytes.
func Int64() Codec[int64] { return word64[int64]{"int64"} }

// Uint returns a codec that encodes a uint as eight little-endian bytes, like Uint64.
func Uint() Codec[uint] { return machineUint[uint]{} }

// Uint8 returns a codec that encodes a uint8 as one byte.
func Uint8() Codec[uint8] { return word8[uint8]{"uint8"} }

// Uint16 returns a codec that encodes a uint16 as two little-endian bytes.
func Uint16() Codec[uint16] { return word16[uint16]{"uint16"} }

// Uint32 returns a codec that encodes a uint32 as four little-endian bytes.
func Uint32() Codec[uint32] { return word32[uint32]{"uint32"} }

// Uint64 returns a codec that encodes a uint64 as eight little-endian bytes.
func Uint64() Codec[uint64] { return word64[uint64]{"uint64"} }

// Float32 returns a codec that encodes the IEEE 754 bits as four little-endian bytes. It preserves
// all bits, even of a NaN.
func Float32() Codec[float32] { return word32[float32]{"float32"} }

// Float64 returns a codec that encodes the IEEE 754 bits as eight little-endian bytes. It preserves
// all bits, even of a NaN.
func Float64() Codec[float64] { return word64[float64]{"float64"} }

// String returns a codec that stores the bytes of a string unchanged, even if they are not valid
// UTF-8. The codec implements Viewer.
func String() Codec[string] { return text[string]{} }

// Bytes returns a codec that stores bytes unchanged. A nil slice decodes as empty. The codec
// implements Viewer.
func Bytes() Codec[[]byte] { return blob[[]byte]{} }

// Each codec below handles the predeclared types of one memory layout, which the constructors
// ensure. defined.go handles the types that are defined from them.

func fixedFormat(id string, size int) Format { return Format{ID: id, Version: 1, Size: size} }

// as reinterprets v as another type with the same memory layout.
func as[To, From any](v From) To { return *(*To)(unsafe.Pointer(&v)) }

type boolean[T any] struct{}

func (boolean[T]) Format() Format { return fixedFormat("bool", 1) }

func (boolean[T]) Append(dst []byte, v T) ([]byte, error) {
	if as[bool](v) {
		return append(dst, 1), nil
	}
	return append(dst, 0), nil
}

func (boolean[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 1 {
		return v, wrongSize("bool", len(src), 1)
	}
	if src[0] > 1 {
		return v, &DecodeError{Format: "bool", Err: fmt.Errorf("%#x is neither 0 nor 1", src[0])}
	}
	return as[T](src[0] == 1), nil
}

type word8[T any] struct{ id string }

func (c word8[T]) Format() Format { return fixedFormat(c.id, 1) }

func (c word8[T]) Append(dst []byte, v T) ([]byte, error) { return append(dst, as[uint8](v)), nil }

func (c word8[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 1 {
		return v, wrongSize(c.id, len(src), 1)
	}
	return as[T](src[0]), nil
}

type word16[T any] struct{ id string }

func (c word16[T]) Format() Format { return fixedFormat(c.id, 2) }

func (c word16[T]) Append(dst []byte, v T) ([]byte, error) {
	return binary.LittleEndian.AppendUint16(dst, as[uint16](v)), nil
}

func (c word16[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 2 {
		return v, wrongSize(c.id, len(src), 2)
	}
	return as[T](binary.LittleEndian.Uint16(src)), nil
}

type word32[T any] struct{ id string }

func (c word32[T]) Format() Format { return fixedFormat(c.id, 4) }

func (c word32[T]) Append(dst []byte, v T) ([]byte, error) {
	return binary.LittleEndian.AppendUint32(dst, as[uint32](v)), nil
}

func (c word32[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 4 {
		return v, wrongSize(c.id, len(src), 4)
	}
	return as[T](binary.LittleEndian.Uint32(src)), nil
}

type word64[T any] struct{ id string }

func (c word64[T]) Format() Format { return fixedFormat(c.id, 8) }

func (c word64[T]) Append(dst []byte, v T) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(dst, as[uint64](v)), nil
}

func (c word64[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 8 {
		return v, wrongSize(c.id, len(src), 8)
	}
	return as[T](binary.LittleEndian.Uint64(src)), nil
}

// machineInt stores an int, which may be 32 bits wide, as an int64.
type machineInt[T any] struct{}

func (machineInt[T]) Format() Format { return fixedFormat("int64", 8) }

func (machineInt[T]) Append(dst []byte, v T) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(dst, uint64(as[int](v))), nil
}

func (machineInt[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 8 {
		return v, wrongSize("int64", len(src), 8)
	}
	wide := int64(binary.LittleEndian.Uint64(src))
	if int64(int(wide)) != wide {
		return v, &DecodeError{Format: "int64", Err: fmt.Errorf("%d does not fit into an int of this machine", wide)}
	}
	return as[T](int(wide)), nil
}

// machineUint stores a uint, which may be 32 bits wide, as a uint64.
type machineUint[T any] struct{}

func (machineUint[T]) Format() Format { return fixedFormat("uint64", 8) }

func (machineUint[T]) Append(dst []byte, v T) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(dst, uint64(as[uint](v))), nil
}

func (machineUint[T]) Decode(src []byte) (v T, err error) {
	if len(src) != 8 {
		return v, wrongSize("uint64", len(src), 8)
	}
	wide := binary.LittleEndian.Uint64(src)
	if uint64(uint(wide)) != wide {
		return v, &DecodeError{Format: "uint64", Err: fmt.Errorf("%d does not fit into a uint of this machine", wide)}
	}
	return as[T](uint(wide)), nil
}

type text[T any] struct{}

func (text[T]) Format() Format { return Format{ID: "string", Version: 1} }

func (text[T]) Append(dst []byte, v T) ([]byte, error) { return append(dst, as[string](v)...), nil }

func (text[T]) Decode(src []byte) (T, error) { return as[T](string(src)), nil }

type blob[T any] struct{}

func (blob[T]) Format() Format { return Format{ID: "bytes", Version: 1} }

func (blob[T]) Append(dst []byte, v T) ([]byte, error) { return append(dst, as[[]byte](v)...), nil }

func (blob[T]) Decode(src []byte) (T, error) { return as[T](append([]byte{}, src...)), nil }
