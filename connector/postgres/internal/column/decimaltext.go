package column

import (
	"bytes"
	"encoding"
	"reflect"
	"regexp"
	"slices"
	"strconv"

	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// DecimalText describes an integer or float type whose text is another number than its Go value, such as an
// amount of 1234 cents with the text 12.34.
type DecimalText struct {
	// places is the number of digits after the point, or -1 if it varies.
	places int
}

var numericText = regexp.MustCompile(`^\s*[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?\s*$`)

// DecimalTextOf reports whether the text methods of t decide its value in a column of the type in. It judges t by
// the texts of sample values, because a choice for each value could mix two units in one column.
func DecimalTextOf(t reflect.Type, in catalog.Type) (_ DecimalText, decides bool) {
	if !in.UsesTextMethods || t.Kind() < reflect.Int || t.Kind() > reflect.Float64 || !marshaler.Text(t) {
		return DecimalText{}, false
	}
	var places []int
	for _, sample := range []float64{0, 1, 2.0078125, 10, 100, 1234, 1234567} {
		value := reflect.New(t)
		if !setNumber(value.Elem(), sample) {
			continue
		}
		text, err := marshalSample(value)
		if err != nil || len(text) == 0 { // The sample is no valid value of the type.
			continue
		}
		if !numericText.Match(text) {
			return DecimalText{}, false
		}
		text = bytes.TrimSpace(text)
		number, _ := strconv.ParseFloat(string(text), 64) // A number that is out of range differs from the sample.
		_, fraction, _ := bytes.Cut(text, []byte("."))
		decides, places = decides || number != sample, append(places, len(fraction))
	}
	if len(slices.Compact(places)) != 1 {
		return DecimalText{places: -1}, decides
	}
	return DecimalText{places[0]}, decides
}

// setNumber reports whether v can hold n, which is not negative.
func setNumber(v reflect.Value, n float64) bool {
	switch {
	case v.CanInt():
		v.SetInt(int64(n))
		return float64(v.Int()) == n
	case v.CanUint():
		v.SetUint(uint64(n))
		return float64(v.Uint()) == n
	}
	v.SetFloat(n)
	return true
}

func marshalSample(pointer reflect.Value) (_ []byte, err error) {
	defer badrecord.Recover(&err)
	return pointer.Interface().(encoding.TextMarshaler).MarshalText()
}

// AppendRescaled appends the server's text of a number with the decimal places that MarshalText writes, on which
// UnmarshalText may rely. It only adds or removes trailing zeros.
func (d DecimalText) AppendRescaled(dst, text []byte) []byte {
	whole, fraction, found := bytes.Cut(text, []byte("."))
	if !found || d.places < 0 {
		return append(dst, text...)
	}
	dst, fraction = append(dst, whole...), bytes.TrimRight(fraction, "0")
	if len(fraction) == 0 && d.places == 0 {
		return dst
	}
	dst = append(append(dst, '.'), fraction...)
	for range d.places - len(fraction) {
		dst = append(dst, '0')
	}
	return dst
}

// HasDecimalText is DecimalTextOf for a field, which may hold its numbers in pointers, arrays or an sql.Null. preferred
// is the interface that takes precedence over the text methods: driver.Valuer for a sink, and sql.Scanner for the source.
func HasDecimalText(t reflect.Type, in catalog.Type, preferred reflect.Type) bool {
	kind := t.Kind()
	isList := kind == reflect.Slice || kind == reflect.Array
	fillsArray := in.Element != nil && isList && t.Elem() != t
	switch {
	case IsSQLNull(t):
		return HasDecimalText(t.Field(0).Type, in, preferred)
	case !in.Scalar().UsesTextMethods || Implements(t, preferred):
		return false
	case kind == reflect.Pointer || fillsArray:
		return HasDecimalText(t.Elem(), in, preferred)
	}
	_, decides := DecimalTextOf(t, *in.Scalar())
	return decides
}
