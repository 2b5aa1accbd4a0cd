package parquet

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"reflect"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

func signed(v []byte) int64 {
	if len(v) == 4 {
		return int64(int32(binary.LittleEndian.Uint32(v)))
	}
	return int64(binary.LittleEndian.Uint64(v))
}

func unsigned(v []byte) uint64 {
	if len(v) == 4 {
		return uint64(binary.LittleEndian.Uint32(v))
	}
	return binary.LittleEndian.Uint64(v)
}

func float(v []byte) float64 {
	switch len(v) {
	case 8:
		return math.Float64frombits(binary.LittleEndian.Uint64(v))
	case 4:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(v)))
	}
	half := int(binary.LittleEndian.Uint16(v))
	sign := float64(1 - 2*(half>>15))
	exponent := half >> 10 & 31
	fraction := half & 1023
	switch {
	case exponent == 0:
		return sign * math.Ldexp(float64(fraction), -24)
	case exponent < 31:
		return sign * math.Ldexp(float64(1024+fraction), exponent-25)
	case fraction == 0:
		return math.Inf(int(sign))
	}
	return math.NaN()
}

// integer holds any int64 or uint64.
type integer struct {
	abs      uint64
	negative bool
}

func integerFrom(i int64) integer {
	if i < 0 {
		return integer{-uint64(i), true}
	}
	return integer{abs: uint64(i)}
}

func (i integer) String() string {
	if i.negative {
		return "-" + strconv.FormatUint(i.abs, 10)
	}
	return strconv.FormatUint(i.abs, 10)
}

func setInteger(dst reflect.Value, i integer) error {
	if dst.CanInt() {
		v := int64(i.abs)
		if i.negative {
			v = -v
		}
		if v < 0 == i.negative && !dst.OverflowInt(v) {
			dst.SetInt(v)
			return nil
		}
	} else if !i.negative && !dst.OverflowUint(i.abs) {
		dst.SetUint(i.abs)
		return nil
	}
	return fmt.Errorf("%s is out of the range of %s; give the field a type that holds it", i, dst.Type())
}

// integerOf returns how a column is read into an integer field, or nil.
func integerOf(n *node, tag tag) (getter[integer], error) {
	if get, err := ticksOf(n, tag); get != nil || err != nil {
		return get, err
	}
	if n.kind == kindDecimal || tag.has("decimal") && (n.isText() || n.kind == kindFloat) {
		return unscaledOf(n, tag)
	}
	switch n.kind {
	case kindInt, kindDate, kindTime, kindDuration, kindTimestamp:
		return func(v []byte) (integer, error) { return integerFrom(signed(v)), nil }, nil
	case kindUint:
		return func(v []byte) (integer, error) { return integer{abs: unsigned(v)}, nil }, nil
	case kindBool:
		return func(v []byte) (integer, error) { return integer{abs: uint64(v[0])}, nil }, nil
	case kindFloat: // pandas stores integers with nulls like this
		return wholeFloat, nil
	case kindString, kindBinary:
		return func(v []byte) (integer, error) { return parseInteger(string(v)) }, nil
	}
	return nil, nil
}

func wholeFloat(v []byte) (integer, error) {
	f := float(v)
	if f != math.Trunc(f) || math.Abs(f) >= 1<<64 {
		return integer{}, fmt.Errorf("%s is not an integer of 64 bits; make the field a float64", printable.Quoted(f))
	}
	return integer{uint64(math.Abs(f)), f < 0}, nil
}

func parseInteger(s string) (integer, error) {
	digits, negative := strings.CutPrefix(s, "-")
	if !negative {
		digits = strings.TrimPrefix(s, "+")
	}
	abs, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return integer{}, fmt.Errorf("%s is not an integer of 64 bits; make the field a string", printable.Excerpt(s))
	}
	return integer{abs, negative && abs != 0}, nil
}

func floatOf(n *node) getter[float64] {
	switch n.kind {
	case kindFloat:
		return func(v []byte) (float64, error) { return float(v), nil }
	case kindInt:
		return func(v []byte) (float64, error) { return float64(signed(v)), nil }
	case kindUint:
		return func(v []byte) (float64, error) { return float64(unsigned(v)), nil }
	case kindDecimal:
		return decimalFloat(n)
	case kindString, kindBinary:
		return func(v []byte) (float64, error) {
			f, err := strconv.ParseFloat(string(v), 64)
			if err != nil {
				return 0, fmt.Errorf("%s is not a float64; make the field a string", printable.Excerpt(v))
			}
			return f, nil
		}
	}
	return nil
}

// toFloat rounds fractions to the field's precision, but never integers.
func toFloat(n *node, t reflect.Type) converter {
	if n.kind == kindBool || n.storedAsInteger() && n.kind != kindDecimal {
		get, _ := integerOf(n, tag{}) // fails only for decimals and tags
		precision := 53
		if t.Kind() == reflect.Float32 {
			precision = 24
		}
		return via(get, func(dst reflect.Value, i integer) error {
			if bits.Len64(i.abs)-bits.TrailingZeros64(i.abs) > precision {
				return fmt.Errorf("%s has more digits than %s holds; make the field an integer", i, t)
			}
			dst.SetFloat(float64(i.abs))
			if i.negative {
				dst.SetFloat(-dst.Float())
			}
			return nil
		})
	}
	return via(floatOf(n), func(dst reflect.Value, f float64) error {
		if dst.OverflowFloat(f) {
			return fmt.Errorf("%s is out of the range of %s; make the field a float64", printable.Quoted(f), t)
		}
		dst.SetFloat(f)
		return nil
	})
}
