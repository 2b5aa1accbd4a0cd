package codec

import (
	stdjson "encoding/json"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/goccy/go-json"
)

// JSON returns a codec that encodes and decodes like encoding/json, including struct tags,
// marshalers, unknown and repeated members (the last wins), null and invalid UTF-8 (replaced by
// U+FFFD). It is faster, especially for structs of numbers, booleans, strings, times and nested
// such structs; docs/adr/0003-json.md has the measurements.
//
// Append encodes a pointer to the value, so MarshalJSON and MarshalText methods with pointer
// receivers are called too, except for map keys, map values and values inside interfaces.
//
// JSON does not preserve every Go value: it loses unexported fields, the dynamic types of
// interfaces, and string bytes that are not UTF-8. Like encoding/json it calls a marshaler that a
// struct inherits from an embedded field, and so writes only that field; For keeps all fields.
//
// For epoch times, timestamps with a space and numbers in quotes, give a field the type
// UnixSeconds, UnixMillis, UnixMicros, Timestamp, LenientInt or LenientFloat.
//
// The codec implements BatchDecoder.
func JSON[T any]() Codec[T] {
	t := reflect.TypeFor[T]()
	p := planFor(t)
	return jsonCodec[T]{plan: p, standard: p == nil && needsStandard(reflect.PointerTo(t))}
}

type jsonCodec[T any] struct {
	plan     *plan // the fast path; nil if the type has none
	standard bool  // without a plan, use encoding/json instead of goccy/go-json
}

func (jsonCodec[T]) Format() Format { return Format{ID: "json", Version: 1} }

func (c jsonCodec[T]) Append(dst []byte, v T) ([]byte, error) {
	if c.plan != nil {
		if b, ok := c.plan.write(dst, unsafe.Pointer(&v)); ok {
			return b, nil
		}
	}
	return c.appendWhole(dst, v)
}

// appendWhole encodes without a plan.
func (c jsonCodec[T]) appendWhole(dst []byte, v T) ([]byte, error) {
	marshal := json.Marshal
	if c.standard {
		marshal = stdjson.Marshal
	}
	b, err := marshal(&v)
	if err != nil {
		return dst, fmt.Errorf("encode json: %w", err)
	}
	return append(dst, b...), nil
}

func (c jsonCodec[T]) Decode(src []byte) (T, error) {
	if c.plan != nil {
		var v T
		if c.plan.read(src, unsafe.Pointer(&v)) {
			c.plan.copyStrings(unsafe.Pointer(&v), 1, 0)
			return v, nil
		}
	}
	return c.decodeWhole(src)
}

// decodeWhole decodes without a plan.
func (c jsonCodec[T]) decodeWhole(src []byte) (T, error) {
	var v T
	var err error
	if c.standard {
		err = stdjson.Unmarshal(src, &v)
	} else {
		err = json.Unmarshal(src, &v)
	}
	if err != nil {
		var zero T
		return zero, jsonError[T](src, err)
	}
	return v, nil
}

func (c jsonCodec[T]) DecodeBatch(dst []T, srcs [][]byte) ([]T, error) {
	first := len(dst)
	dst = slices.Grow(dst, len(srcs))
	for _, src := range srcs {
		var zero T
		dst = append(dst, zero)
		v := &dst[len(dst)-1]
		if c.plan != nil && c.plan.read(src, unsafe.Pointer(v)) {
			continue
		}
		var err error
		if *v, err = c.decodeWhole(src); err != nil {
			clear(dst[first:])
			return dst[:first], err
		}
	}
	if c.plan != nil && len(srcs) > 0 {
		c.plan.copyStrings(unsafe.Pointer(&dst[first]), len(srcs), unsafe.Sizeof(dst[first]))
	}
	return dst, nil
}
