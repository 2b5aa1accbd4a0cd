package accformat

import (
	"encoding/binary"
	"math"
	"reflect"

	"github.com/weirstream/weir/internal/gotype/erased"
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
func AppendScore(dst []byte, k reflect.Kind, p erased.Ref) []byte {
	var u uint64
	switch k {
	case reflect.String:
		return append(dst, *erased.As[string](p)...)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		u = p.Integer(k) ^ sign
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		u = p.Integer(k)
	case reflect.Float32:
		u = orderedBits(float64(*erased.As[float32](p)))
	default:
		u = orderedBits(*erased.As[float64](p))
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
