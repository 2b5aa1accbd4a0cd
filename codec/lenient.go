package codec

import (
	"bytes"
	"encoding"
	stdjson "encoding/json"
	"strconv"
	"unsafe"

	"github.com/weirstream/weir/internal/base/printable"
)

// LenientInt is a field type for an integer that JSON has as a number or in quotes:
// 42, "42" or 42.0. It is written as a number. Any other fraction, an exponent, an empty
// string and a value outside int64 are errors. JSON null leaves the field unchanged.
type LenientInt int64

// LenientFloat is a field type for a number that JSON has with or without quotes: 19.99
// or "19.99". It is written as a number. An empty string, NaN and infinities are errors.
// JSON null leaves the field unchanged.
type LenientFloat float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *LenientInt) UnmarshalText(text []byte) error {
	v, ok := parseInteger(text)
	if !ok {
		return badNumber(text, "an integer of 64 bits; for a fraction or an exponent use codec.LenientFloat")
	}
	*n = LenientInt(v)
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *LenientFloat) UnmarshalText(text []byte) error {
	v, ok := parseFloat(text)
	if !ok {
		return badNumber(text, "a finite number such as 19.99")
	}
	*n = LenientFloat(v)
	return nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (n *LenientInt) UnmarshalJSON(src []byte) error { return unmarshalScalar(src, n) }

// UnmarshalJSON implements json.Unmarshaler.
func (n *LenientFloat) UnmarshalJSON(src []byte) error { return unmarshalScalar(src, n) }

// unmarshalScalar passes a JSON value, without its quotes, to UnmarshalText.
func unmarshalScalar(src []byte, into encoding.TextUnmarshaler) error {
	switch {
	case string(src) == "null":
		return nil
	case len(src) < 2 || src[0] != '"':
		return into.UnmarshalText(src)
	case bytes.IndexByte(src, '\\') < 0:
		return into.UnmarshalText(src[1 : len(src)-1])
	}
	var s string
	if err := stdjson.Unmarshal(src, &s); err != nil {
		return err
	}
	return into.UnmarshalText([]byte(s))
}

// maxNumberBytes limits the text of a number. strconv copies the text into its errors.
const maxNumberBytes = 1024

// parseInteger parses a decimal integer, which may have a fraction of zeros.
func parseInteger(text []byte) (int64, bool) {
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	if len(text) > maxNumberBytes || len(bytes.TrimLeft(fraction, "0")) > 0 {
		return 0, false
	}
	v, err := strconv.ParseInt(unsafe.String(unsafe.SliceData(whole), len(whole)), 10, 64)
	return v, err == nil
}

// parseFloat parses a finite decimal number.
func parseFloat(text []byte) (float64, bool) {
	if len(text) > maxNumberBytes {
		return 0, false
	}
	for _, c := range text { // strconv also accepts NaN, Inf and hexadecimal numbers.
		if c-'0' > 9 && c != '.' && c != '-' && c != '+' && c|0x20 != 'e' {
			return 0, false
		}
	}
	v, err := strconv.ParseFloat(unsafe.String(unsafe.SliceData(text), len(text)), 64)
	return v, err == nil
}

// valueError reports a value that one of the field types of this package cannot read.
type valueError struct{ excerpt, want string }

func badValue(text []byte, want string) error { return &valueError{printable.Excerpt(text), want} }

// badNumber is badValue for a text that parseInteger or parseFloat has seen.
func badNumber(text []byte, want string) error {
	if len(text) > maxNumberBytes {
		want = "a number within the limit of " + strconv.Itoa(maxNumberBytes) + " bytes; for longer ones use json.Number"
	}
	return badValue(text, want)
}

func (e *valueError) Error() string { return e.excerpt + " is not " + e.want }
