package connectjson

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"strconv"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
)

const (
	// maxScale is PostgreSQL's limit for the digits after the point.
	maxScale = 16383
	// maxDecimalBytes limits the Base64 of a decimal, whose conversion takes more than linear time.
	maxDecimalBytes = 80 << 10
)

var (
	errScale   = fmt.Errorf("the decimal has no scale between -%d and %[1]d; check the converter that writes the topic", maxScale)
	errDecimal = fmt.Errorf("a decimal must be Base64 of at most %d bytes; check the converter that writes the topic", maxDecimalBytes)
)

// fixedScale returns the conversion of a decimal to a JSON number.
func fixedScale(parameter []byte) conversion {
	scale, scaleErr := strconv.Atoi(string(bytes.Trim(parameter, `"`)))
	return func(dst, raw []byte) ([]byte, error) {
		switch {
		case isNumber(raw): // The converter has decimal.format=NUMERIC.
			return append(dst, raw...), nil
		case scaleErr != nil:
			return nil, errScale
		}
		return appendDecimal(dst, raw, scale)
	}
}

func isNumber(raw []byte) bool { return raw[0] == '-' || raw[0]-'0' <= 9 }

// appendVariableDecimal converts a decimal that carries its scale to a JSON number.
func appendVariableDecimal(dst, raw []byte) ([]byte, error) {
	scale, value := Member(raw, "scale"), Member(raw, "value")
	n, err := strconv.Atoi(string(scale))
	if err != nil || value == nil {
		return nil, errors.New("the decimal lacks its scale or its value; check the converter that writes the topic")
	}
	return appendDecimal(dst, value, n)
}

// Member returns the value of a member of an object, or nil.
func Member(object []byte, name string) (value []byte) {
	end := jsonplan.Members(object, 0, func(found []byte, at int) int {
		end := jsonplan.Skip(object, at)
		if end > 0 && string(found) == name {
			value = object[at:end]
		}
		return end
	})
	if end == 0 {
		return nil
	}
	return value
}

// appendDecimal appends the digits of a decimal. raw is the Base64 of the unscaled value, in big-endian two's complement.
func appendDecimal(dst, raw []byte, scale int) ([]byte, error) {
	if scale < -maxScale || scale > maxScale {
		return nil, errScale
	}
	if raw[0] != '"' || len(raw) > maxDecimalBytes {
		return nil, errDecimal
	}
	var valueBuffer, digitBuffer [32]byte
	value, err := base64.StdEncoding.AppendDecode(valueBuffer[:0], jsonplan.Unquote(raw))
	if err != nil || len(value) == 0 {
		return nil, errDecimal
	}
	digits, negative := bytes.CutPrefix(appendInteger(digitBuffer[:0], value), []byte("-"))
	if negative {
		dst = append(dst, '-')
	}
	switch whole := len(digits) - scale; {
	case scale <= 0 && digits[0] == '0':
		return append(dst, '0'), nil
	case scale <= 0:
		return appendZeros(append(dst, digits...), -scale), nil
	case whole <= 0:
		return append(appendZeros(append(dst, "0."...), -whole), digits...), nil
	default:
		return append(append(append(dst, digits[:whole]...), '.'), digits[whole:]...), nil
	}
}

func appendInteger(dst, value []byte) []byte {
	if len(value) > 8 {
		n := new(big.Int).SetBytes(value)
		if int8(value[0]) < 0 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(value))))
		}
		return append(dst, n.String()...)
	}
	n := int64(int8(value[0]))
	for _, b := range value[1:] {
		n = n<<8 | int64(b)
	}
	return strconv.AppendInt(dst, n, 10)
}

func appendZeros(dst []byte, n int) []byte {
	for range n {
		dst = append(dst, '0')
	}
	return dst
}

// withoutZeroFraction makes a conversion to a number write 19.00 as 19. Any other fraction is an error.
func withoutZeroFraction(toNumber conversion) conversion {
	return func(dst, raw []byte) ([]byte, error) {
		out, err := toNumber(dst, raw)
		if err != nil {
			return nil, err
		}
		whole, fraction, _ := bytes.Cut(out[len(dst):], []byte("."))
		if len(bytes.TrimLeft(fraction, "0")) > 0 {
			return nil, fmt.Errorf("the decimal %s does not fit an integer; use string, float64 or big.Rat", excerpt(out[len(dst):]))
		}
		return out[:len(dst)+len(whole)], nil
	}
}
