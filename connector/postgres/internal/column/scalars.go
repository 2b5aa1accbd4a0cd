package column

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// scalarEncoder encodes booleans, numbers and times. It returns errNoConversion for other types.
func scalarEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	switch kind := t.Kind(); {
	case t == DurationType && to.OID == pgtype.IntervalOID:
		return ValueEncoder{WireText, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
			return appendInterval(dst, *erased.As[time.Duration](p)), false, nil
		}}, nil
	case t == TimeType:
		return timeEncoder(to)
	case kind == reflect.Struct && t.ConvertibleTo(TimeType):
		return definedTimeEncoder(t, to)
	case kind == reflect.Bool && to.OID == pgtype.BoolOID:
		return ValueEncoder{wireBool, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
			return append(dst, *(*byte)(p.Raw(t))), false, nil
		}}, nil
	case kind == reflect.Float32 || kind == reflect.Float64:
		return floatEncoder(t, to)
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return integerEncoder(integerKind(kind), to)
	}
	return ValueEncoder{}, errNoConversion
}

// appendInterval appends H:MM:SS.ffffff. Before version 15, the server rejects a number of
// microseconds that needs more than 32 bits.
func appendInterval(dst []byte, d time.Duration) []byte {
	if d = d.Truncate(time.Microsecond); d < 0 {
		dst = append(dst, '-')
		d = -d
	}
	dst = strconv.AppendInt(dst, int64(d/time.Hour), 10)
	return time.Time{}.Add(d%time.Hour).AppendFormat(dst, ":04:05.000000")
}

// integerKind is the kind of a Go integer type.
type integerKind reflect.Kind

// read returns the integer at p. If huge is true, the integer is uint64(n).
func (k integerKind) read(p erased.Ref) (n int64, huge bool) {
	n = int64(p.Integer(reflect.Kind(k)))
	return n, n < 0 && reflect.Kind(k) > reflect.Int64
}

func appendInteger(dst []byte, n int64, huge bool) []byte {
	if huge {
		return strconv.AppendUint(dst, uint64(n), 10)
	}
	return strconv.AppendInt(dst, n, 10)
}

func integerEncoder(k integerKind, to catalog.Type) (ValueEncoder, error) {
	switch to.OID {
	case pgtype.Int2OID:
		return k.toInteger(wireInt2), nil
	case pgtype.Int4OID:
		return k.toInteger(wireInt4), nil
	case pgtype.Int8OID:
		return k.toInteger(wireInt8), nil
	case pgtype.Float4OID:
		return k.toFloat(wireFloat4, 24), nil
	case pgtype.Float8OID:
		return k.toFloat(wireFloat8, 53), nil
	case pgtype.NumericOID:
		return ValueEncoder{WireText, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
			n, huge := k.read(p)
			return appendInteger(dst, n, huge), false, nil
		}}, nil
	}
	return ValueEncoder{}, errNoConversion
}

func (k integerKind) toInteger(w WireType) ValueEncoder {
	size := WireTypes[w].Size
	unused := uint(64 - 8*size)
	return ValueEncoder{w, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		n, huge := k.read(p)
		if huge || n<<unused>>unused != n {
			return dst, false, fmt.Errorf("%q is out of the column's range", appendInteger(nil, n, huge))
		}
		return binary.BigEndian.AppendUint64(dst, uint64(n)<<unused)[:len(dst)+size], false, nil
	}}
}

// toFloat encodes the integers that fit into the given number of significant bits.
func (k integerKind) toFloat(w WireType, precision int) ValueEncoder {
	return ValueEncoder{w, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		n, huge := k.read(p)
		magnitude, sign := uint64(n), 1.0
		if n < 0 && !huge {
			magnitude, sign = -magnitude, -1
		}
		if bits.Len64(magnitude)-bits.TrailingZeros64(magnitude) > precision {
			return dst, false, fmt.Errorf("the column would round %q", appendInteger(nil, n, huge))
		}
		return appendBinaryFloat(dst, sign*float64(magnitude), w), false, nil
	}}
}

func appendBinaryFloat(dst []byte, f float64, w WireType) []byte {
	if w == wireFloat4 {
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(f)))
	}
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(f))
}

func floatEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	size := t.Bits()
	var w WireType
	switch to.OID {
	case pgtype.Float4OID:
		w = wireFloat4
	case pgtype.Float8OID:
		w = wireFloat8
	case pgtype.NumericOID:
		w = WireText
	default:
		return ValueEncoder{}, errNoConversion
	}
	return ValueEncoder{w, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		var f float64
		if size == 32 {
			f = float64(*erased.As[float32](p))
		} else {
			f = *erased.As[float64](p)
		}
		switch {
		case w == WireText:
			return appendFloat(dst, f, size), false, nil
		case w == wireFloat4 && float64(float32(f)) != f && !math.IsNaN(f):
			return dst, false, fmt.Errorf("the column would round %s; use float32 for the field, or double precision for the column", printable.Quoted(f))
		}
		return appendBinaryFloat(dst, f, w), false, nil
	}}, nil
}

var (
	errTimeRange = errors.New("the time is outside the years 4713 BC to 294276")
	errDateRange = errors.New("the date is outside the years 4713 BC to 5874897")
)

// InTimeRange reports whether the server can store t.
func InTimeRange(t time.Time) bool { return t.Unix() >= minSeconds && t.Unix() < maxSeconds }

// definedTimeEncoder is timeEncoder for a type that is defined as a time.Time.
func definedTimeEncoder(t reflect.Type, to catalog.Type) (ValueEncoder, error) {
	inner, err := timeEncoder(to)
	return ValueEncoder{inner.Wire, func(dst []byte, p erased.Ref) ([]byte, bool, error) {
		return inner.Append(dst, erased.FromRaw(TimeType, p.Raw(t)))
	}}, err
}

func timeEncoder(to catalog.Type) (ValueEncoder, error) {
	switch to.OID {
	case pgtype.TimestamptzOID:
		return ValueEncoder{wireTimestamptz, appendTimestamp}, nil
	case pgtype.TimestampOID:
		return ValueEncoder{wireTimestamp, appendTimestamp}, nil
	case pgtype.DateOID:
		return ValueEncoder{WireDate, appendDate}, nil
	}
	return ValueEncoder{}, errNoConversion
}

func appendTimestamp(dst []byte, p erased.Ref) ([]byte, bool, error) {
	t := *erased.As[time.Time](p)
	if !InTimeRange(t) {
		return dst, false, errTimeRange
	}
	return binary.BigEndian.AppendUint64(dst, uint64((t.Unix()-EpochSeconds)*1e6+int64(t.Nanosecond()/1e3))), false, nil
}

// beginsDay reports whether t is midnight in its location, or the first instant of a day whose midnight the clocks skip.
func beginsDay(t time.Time) bool {
	hour, minute, second := t.Clock()
	isMidnight := hour == 0 && minute == 0 && second == 0 && t.Nanosecond() == 0
	return isMidnight || t.Add(-time.Nanosecond).Day() != t.Day()
}

// appendDate accepts the start of a day in the time's own location or in UTC.
func appendDate(dst []byte, p erased.Ref) ([]byte, bool, error) {
	t := *erased.As[time.Time](p)
	if !beginsDay(t) {
		if !beginsDay(t.UTC()) {
			return dst, false, fmt.Errorf("a date cannot store the time of day of %v; if the time begins a day in a zone, as the start of window.Days(zone) does, "+
				"write t.In(zone); otherwise build midnight with time.Date from t.In(zone).Date()", t)
		}
		t = t.UTC()
	}
	year, month, day := t.Date()
	seconds := time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix()
	if seconds < minSeconds || seconds >= maxDateSeconds {
		return dst, false, errDateRange
	}
	return binary.BigEndian.AppendUint32(dst, uint32((seconds-EpochSeconds)/SecondsPerDay)), false, nil
}
