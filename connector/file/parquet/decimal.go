package parquet

import (
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// maxDecimalBytes bounds the time that formatting a decimal takes.
const maxDecimalBytes = 512

// smallDecimal returns the digits of a decimal as an integer, if they fit.
func smallDecimal(n *node, v []byte) (int64, bool) {
	if n.storedAsInteger() {
		return signed(v), true
	}
	if len(v) == 0 {
		return 0, true
	}
	digits := int64(int8(v[0])) // big-endian two's complement
	for _, b := range v[1:] {
		if digits<<8>>8 != digits {
			return 0, false
		}
		digits = digits<<8 | int64(b)
	}
	return digits, true
}

// decimalText writes a decimal exactly, with all the places of its scale.
func decimalText(n *node) getter[string] {
	return func(v []byte) (string, error) {
		var digits string
		if small, ok := smallDecimal(n, v); ok {
			digits = strconv.FormatInt(small, 10)
		} else if len(v) > maxDecimalBytes {
			return "", fmt.Errorf("a decimal is longer than the limit of %d bytes; make the field a []byte", maxDecimalBytes)
		} else {
			i := new(big.Int).SetBytes(v)
			if v[0] >= 0x80 {
				i.Sub(i, new(big.Int).Lsh(big.NewInt(1), uint(8*len(v))))
			}
			digits = i.String()
		}
		if n.scale == 0 {
			return digits, nil
		}
		abs := strings.TrimPrefix(digits, "-")
		sign := digits[:len(digits)-len(abs)]
		abs = strings.Repeat("0", max(0, n.scale+1-len(abs))) + abs
		return sign + abs[:len(abs)-n.scale] + "." + abs[len(abs)-n.scale:], nil
	}
}

// decimalFloat returns the float64 that is nearest to a decimal.
func decimalFloat(n *node) getter[float64] {
	text, divisor := decimalText(n), math.Pow10(n.scale)
	return func(v []byte) (float64, error) {
		// The quotient of two exact floats is rounded correctly.
		if small, ok := smallDecimal(n, v); ok && n.scale <= 22 && small < 1<<53 && small > -1<<53 {
			return float64(small) / divisor, nil
		}
		s, err := text(v)
		if err != nil {
			return 0, err
		}
		f, err := strconv.ParseFloat(s, 64)
		if err != nil {
			return 0, fmt.Errorf("%s is out of the range of float64; make the field a string", printable.Excerpt(s))
		}
		return f, nil
	}
}

func bigFloatOf(n *node) getter[*big.Float] {
	text, precision := decimalText(n), uint(max(min(n.precision, maxDecimalScale)*4+64, 192))
	return func(v []byte) (*big.Float, error) {
		s, err := text(v)
		if err != nil {
			return nil, err
		}
		f, _, err := big.ParseFloat(s, 10, precision, big.ToNearestEven)
		return f, err
	}
}

// unscaledOf reads a number as a count of the units that the tag's scale gives:
// with the scale 2, 19.99 is 1999.
func unscaledOf(n *node, field tag) (getter[integer], error) {
	scale, err := field.scale()
	if err != nil {
		return nil, err
	}
	if n.scale > 0 && !field.has("decimal") {
		return nil, fmt.Errorf("a decimal with %d places is not an integer; make the field a float64 or a string, or read the digits with the tag option decimal(%d:%d)",
			n.scale, n.scale, n.precision)
	}
	text := textOf(n, tag{})
	if n.kind == kindFloat {
		text = func(v []byte) (string, error) { return strconv.FormatFloat(float(v), 'f', -1, max(32, 8*len(v))), nil }
	}
	return func(v []byte) (integer, error) {
		if n.kind == kindDecimal && n.scale == scale {
			if small, ok := smallDecimal(n, v); ok {
				return integerFrom(small), nil
			}
		}
		s, err := text(v)
		if err != nil {
			return integer{}, err
		}
		whole, places, _ := strings.Cut(s, ".")
		if places = strings.TrimRight(places, "0"); len(places) > scale || s == "" {
			return integer{}, fmt.Errorf("%s is not a decimal of %d places; raise the scale in the tag option decimal", printable.Excerpt(s), scale)
		}
		return parseInteger(whole + places + strings.Repeat("0", scale-len(places)))
	}, nil
}

// toDecimalBytes keeps the digits of a decimal in big-endian two's complement.
func toDecimalBytes(n *node, t reflect.Type, tag tag) (converter, error) {
	scale, err := tag.scale()
	switch {
	case err != nil || n.storedAsInteger():
		return nil, err
	case tag.has("decimal") && scale != n.scale:
		return nil, fmt.Errorf("the decimal has %d places and the tag of the %s has %d; use the tag option decimal(%d:%d)", n.scale, t, scale, n.scale, n.precision)
	}
	return setBytes, nil
}
