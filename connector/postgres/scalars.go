package postgres

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"
)

// scalarEncoder encodes booleans, numbers and times. It returns errNoConversion for other types.
func scalarEncoder(t reflect.Type, to sqlType) (valueEncoder, error) {
	switch kind := t.Kind(); {
	case t == durationType && to.oid == pgtype.IntervalOID:
		return valueEncoder{wireText, func(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
			return appendInterval(dst, *(*time.Duration)(p)), false, nil
		}}, nil
	case kind == reflect.Struct && t.ConvertibleTo(timeType):
		return timeEncoder(to)
	case kind == reflect.Bool && to.oid == pgtype.BoolOID:
		return valueEncoder{wireBool, func(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
			return append(dst, *(*byte)(p)), false, nil
		}}, nil
	case kind == reflect.Float32 || kind == reflect.Float64:
		return floatEncoder(t, to)
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return integerEncoder(integerLayout{t.Size(), kind <= reflect.Int64}, to)
	}
	return valueEncoder{}, errNoConversion
}

// appendInterval appends H:MM:SS.ffffff. Before version 15, the server rejects a number of
// microseconds that needs more than 32 bits.
func appendInterval(dst []byte, d time.Duration) []byte {
	if d = d.Truncate(time.Microsecond); d < 0 {
		dst, d = append(dst, '-'), -d
	}
	dst = strconv.AppendInt(dst, int64(d/time.Hour), 10)
	return time.Time{}.Add(d%time.Hour).AppendFormat(dst, ":04:05.000000")
}

// integerLayout describes a Go integer type.
type integerLayout struct {
	size   uintptr
	signed bool
}

// read returns the integer at p. If huge is true, the integer is uint64(n).
func (l integerLayout) read(p unsafe.Pointer) (n int64, huge bool) {
	switch l.size {
	case 8:
		n = *(*int64)(p)
		return n, n < 0 && !l.signed
	case 4:
		n = int64(*(*int32)(p))
	case 2:
		n = int64(*(*int16)(p))
	default:
		n = int64(*(*int8)(p))
	}
	if !l.signed {
		n &= 1<<(8*l.size) - 1
	}
	return n, false
}

func appendInteger(dst []byte, n int64, huge bool) []byte {
	if huge {
		return strconv.AppendUint(dst, uint64(n), 10)
	}
	return strconv.AppendInt(dst, n, 10)
}

func integerEncoder(l integerLayout, to sqlType) (valueEncoder, error) {
	switch to.oid {
	case pgtype.Int2OID:
		return l.toInteger(wireInt2), nil
	case pgtype.Int4OID:
		return l.toInteger(wireInt4), nil
	case pgtype.Int8OID:
		return l.toInteger(wireInt8), nil
	case pgtype.Float4OID:
		return l.toFloat(wireFloat4, 24), nil
	case pgtype.Float8OID:
		return l.toFloat(wireFloat8, 53), nil
	case pgtype.NumericOID:
		return valueEncoder{wireText, func(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
			n, huge := l.read(p)
			return appendInteger(dst, n, huge), false, nil
		}}, nil
	}
	return valueEncoder{}, errNoConversion
}

func (l integerLayout) toInteger(w wireType) valueEncoder {
	size := wireTypes[w].size
	unused := uint(64 - 8*size)
	return valueEncoder{w, func(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
		n, huge := l.read(p)
		if huge || n<<unused>>unused != n {
			return dst, false, fmt.Errorf("%s is out of the column's range", appendInteger(nil, n, huge))
		}
		return binary.BigEndian.AppendUint64(dst, uint64(n)<<unused)[:len(dst)+size], false, nil
	}}
}

// toFloat encodes the integers that fit into the given number of significant bits.
func (l integerLayout) toFloat(w wireType, precision int) valueEncoder {
	return valueEncoder{w, func(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
		n, huge := l.read(p)
		magnitude, sign := uint64(n), 1.0
		if n < 0 && !huge {
			magnitude, sign = -magnitude, -1
		}
		if bits.Len64(magnitude)-bits.TrailingZeros64(magnitude) > precision {
			return dst, false, fmt.Errorf("the column would round %s", appendInteger(nil, n, huge))
		}
		return appendBinaryFloat(dst, sign*float64(magnitude), w), false, nil
	}}
}

func appendBinaryFloat(dst []byte, f float64, w wireType) []byte {
	if w == wireFloat4 {
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(f)))
	}
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(f))
}

func floatEncoder(t reflect.Type, to sqlType) (valueEncoder, error) {
	size := t.Bits()
	var w wireType
	switch to.oid {
	case pgtype.Float4OID:
		w = wireFloat4
	case pgtype.Float8OID:
		w = wireFloat8
	case pgtype.NumericOID:
		w = wireText
	default:
		return valueEncoder{}, errNoConversion
	}
	return valueEncoder{w, func(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
		var f float64
		if size == 32 {
			f = float64(*(*float32)(p))
		} else {
			f = *(*float64)(p)
		}
		switch {
		case w == wireText:
			return appendFloat(dst, f, size), false, nil
		case w == wireFloat4 && float64(float32(f)) != f && !math.IsNaN(f):
			return dst, false, fmt.Errorf("the column would round %v; use float32 for the field, or double precision for the column", f)
		}
		return appendBinaryFloat(dst, f, w), false, nil
	}}, nil
}

var errTimeRange = errors.New("the time is outside the years 4713 BC to 294276")

func inTimeRange(t time.Time) bool { return t.Unix() >= minSeconds && t.Unix() < maxSeconds }

func timeEncoder(to sqlType) (valueEncoder, error) {
	switch to.oid {
	case pgtype.TimestamptzOID:
		return valueEncoder{wireTimestamptz, appendTimestamp}, nil
	case pgtype.TimestampOID:
		return valueEncoder{wireTimestamp, appendTimestamp}, nil
	case pgtype.DateOID:
		return valueEncoder{wireDate, appendDate}, nil
	}
	return valueEncoder{}, errNoConversion
}

func appendTimestamp(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
	t := *(*time.Time)(p)
	if !inTimeRange(t) {
		return dst, false, errTimeRange
	}
	return binary.BigEndian.AppendUint64(dst, uint64((t.Unix()-epochSeconds)*1e6+int64(t.Nanosecond()/1e3))), false, nil
}

// appendDate accepts midnight in UTC or in the time's own location.
func appendDate(dst []byte, p unsafe.Pointer) ([]byte, bool, error) {
	t := *(*time.Time)(p)
	if !inTimeRange(t) {
		return dst, false, errTimeRange
	}
	seconds := t.Unix()
	if seconds%secondsPerDay != 0 {
		_, offset := t.Zone()
		seconds += int64(offset)
	}
	if seconds%secondsPerDay != 0 || t.Nanosecond() != 0 {
		return dst, false, fmt.Errorf("a date cannot store the time of day of %v; truncate the time to midnight", t)
	}
	return binary.BigEndian.AppendUint32(dst, uint32((seconds-epochSeconds)/secondsPerDay)), false, nil
}
