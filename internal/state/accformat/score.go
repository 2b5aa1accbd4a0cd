package accformat

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"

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

// Earliest and Latest name the encodings of times as scores. They say which time has the highest rank.
const (
	Earliest = "earliest"
	Latest   = "latest"
)

// A time takes its seconds and its nanoseconds, because nanoseconds alone hold only the years 1678 to 2262.
const timeScoreSize = 8 + 4

// timeMask returns the bits that the encoding of a time inverts.
func timeMask(name string) uint64 {
	if name == Earliest {
		return math.MaxUint64
	}
	return 0
}

// AppendTimeScore is AppendScore for a time. name is Earliest or Latest.
func AppendTimeScore(dst []byte, name string, t time.Time) []byte {
	mask := timeMask(name)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Unix())^sign^mask)
	return binary.BigEndian.AppendUint32(dst, uint32(t.Nanosecond())^uint32(mask))
}

func readTimeScore(name string, src []byte) any {
	if len(src) != timeScoreSize {
		return src
	}
	mask := timeMask(name)
	seconds := binary.BigEndian.Uint64(src) ^ sign ^ mask
	nanos := binary.BigEndian.Uint32(src[8:]) ^ uint32(mask)
	return time.Unix(int64(seconds), int64(nanos)).UTC().Format(time.RFC3339Nano)
}

// ReadScore decodes a score whose encoding has the given name. It returns invalid bytes unchanged.
func ReadScore(name string, src []byte) any {
	if name == "string" {
		return string(src)
	}
	if name == Earliest || name == Latest {
		return readTimeScore(name, src)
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
