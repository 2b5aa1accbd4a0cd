package filesink

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/marshaler"
)

var errInvalidJSON = errors.New("its encoding is not valid JSON; JSON cannot represent NaN and infinite numbers")

// JSONLines returns a format that writes each record as a line of JSON, with [codec.JSON], in files
// that end in ".jsonl". A record is a bad record if it contains NaN, an infinite number or a string
// that is not valid UTF-8, or if one of its marshalers fails.
func JSONLines[T any]() Format[T] {
	f := &rowFormat[T]{extension: ".jsonl", err: checkJSONType(reflect.TypeFor[T]())}
	c := codec.JSON[T]()
	checkEach := rowByRow(func(dst []byte, record *T) ([]byte, error) {
		extended, err := c.Append(dst, *record)
		if err == nil {
			err = checkJSON(extended[len(dst):], reflect.ValueOf(record))
		}
		if err != nil {
			return nil, err
		}
		return endLine(extended, len(dst))
	})
	// Searching all lines together is much faster than checking each short line.
	f.appendRows = func(dst []byte, records []T) ([]byte, int, error) {
		extended := dst
		for i := range records {
			var err error
			if extended, err = c.Append(extended, records[i]); err != nil {
				return checkEach(dst, records)
			}
			extended = append(extended, '\n')
		}
		if !plainJSONLines(extended[len(dst):], len(records)) {
			return checkEach(dst, records)
		}
		return extended, len(records), nil
	}
	return f
}

// checkJSONType refuses types whose JSON encoding would lack data.
func checkJSONType(t reflect.Type) error {
	if loss := marshaler.JSONLoss(t); loss != "" {
		return fmt.Errorf("JSON lines would lose a part of each %s: %s; change the type, or use filesink.LinesOf with a codec", t, loss)
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t.NumField() == 0 || slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported) {
		return nil
	}
	if p := reflect.PointerTo(t); p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return nil
	}
	return fmt.Errorf("%s has no exported field, so every JSON line would be {}; export the fields", t)
}

// replacement is what the JSON encoders write in place of a byte that is not valid UTF-8.
var replacement = []byte(`\ufffd`)

// plainJSONLines reports whether the encoding of n records needs no check of each record.
func plainJSONLines(lines []byte, n int) bool {
	return bytes.Count(lines, []byte{'\n'}) == n && utf8.Valid(lines) && !bytes.Contains(lines, replacement) && !mayHoldNonFinite(lines)
}

// mayHoldNonFinite reports whether the text of NaN or of an infinite number occurs, possibly in a
// string. The codec writes these values without an error for some types with a float32.
func mayHoldNonFinite(encoded []byte) bool {
	return bytes.Contains(encoded, []byte("NaN")) ||
		bytes.Contains(encoded, []byte("Inf")) && (bytes.Contains(encoded, []byte("+Inf")) || bytes.Contains(encoded, []byte("-Inf")))
}

// checkJSON checks the encoding of one record.
func checkJSON(encoded []byte, record reflect.Value) error {
	if mayHoldNonFinite(encoded) && !json.Valid(encoded) {
		return errInvalidJSON
	}
	// The escape is legitimate if the record itself contains it, for example in a json.RawMessage.
	if bytes.Contains(encoded, replacement) && hasInvalidString(record, map[uintptr]bool{}) {
		return errInvalidUTF8
	}
	return nil
}

// hasInvalidString reports whether a string in v is not valid UTF-8. seen holds visited pointers.
func hasInvalidString(v reflect.Value, seen map[uintptr]bool) bool {
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer:
		if v.IsNil() || seen[v.Pointer()] {
			return false
		}
		seen[v.Pointer()] = true
		return hasInvalidString(v.Elem(), seen)
	case reflect.Interface:
		return hasInvalidString(v.Elem(), seen)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if hasInvalidString(v.Index(i), seen) {
				return true
			}
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			if hasInvalidString(key, seen) || hasInvalidString(value, seen) {
				return true
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Tag.Get("json") != "-" && hasInvalidString(v.Field(i), seen) {
				return true
			}
		}
	}
	return false
}
