package accformat

import (
	"encoding/binary"
	"math"
	"reflect"
	"unsafe"
)

const sign = 1 << 63

// ScoreName names the encoding of the scores of an ordered kind.
func ScoreName(k reflect.Kind) string {
	switch {
	case k <= reflect.Int64:
		return "int"
	case k <= reflect.Uintptr:
		return "uint"
	case k <= reflect.Float64:
		return "float"
	}
	return "string"
}

// AppendScore appends the score at p so that the order of the bytes is the order of the scores.
func AppendScore(dst []byte, k reflect.Kind, p unsafe.Pointer) []byte {
	var u uint64
	switch k {
	case reflect.String:
		return append(dst, *(*string)(p)...)
	case reflect.Int:
		u = uint64(*(*int)(p)) ^ sign
	case reflect.Int8:
		u = uint64(*(*int8)(p)) ^ sign
	case reflect.Int16:
		u = uint64(*(*int16)(p)) ^ sign
	case reflect.Int32:
		u = uint64(*(*int32)(p)) ^ sign
	case reflect.Int64:
		u = uint64(*(*int64)(p)) ^ sign
	case reflect.Uint, reflect.Uintptr:
		u = uint64(*(*uint)(p))
	case reflect.Uint8:
		u = uint64(*(*uint8)(p))
	case reflect.Uint16:
		u = uint64(*(*uint16)(p))
	case reflect.Uint32:
		u = uint64(*(*uint32)(p))
	case reflect.Uint64:
		u = *(*uint64)(p)
	case reflect.Float32:
		u = orderedBits(float64(*(*float32)(p)))
	default:
		u = orderedBits(*(*float64)(p))
	}
	return binary.BigEndian.AppendUint64(dst, u)
}

// orderedBits maps a number to an integer with the same order. Both zeros are equal.
func orderedBits(f float64) uint64 {
	if f < 0 {
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | sign
}

// ReadScore decodes a score whose encoding has the given ScoreName. It returns invalid bytes unchanged.
func ReadScore(name string, src []byte) any {
	if name == "string" {
		return string(src)
	}
	if len(src) != 8 {
		return src
	}
	switch bits := binary.BigEndian.Uint64(src); {
	case name == "int":
		return int64(bits ^ sign)
	case name == "uint":
		return bits
	case bits&sign == 0:
		return math.Float64frombits(^bits)
	default:
		return math.Float64frombits(bits ^ sign)
	}
}
