package filesink

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/marshaler"
)

// JSONLines returns a format that writes each record as a line of JSON, with [codec.JSON], in files
// that end in ".jsonl". A record is a bad record if it contains NaN, an infinite number or a string
// that is not valid UTF-8, or if one of its marshalers fails.
func JSONLines[T any]() Format[T] {
	f := &rowFormat[T]{extension: ".jsonl", err: checkJSONType(reflect.TypeFor[T]())}
	c := codec.JSON[T]()
	checkEach := rowByRow(func(dst []byte, record *T) ([]byte, error) {
		extended, err := c.Append(dst, *record)
		if err != nil {
			return nil, err
		}
		// The escape is legitimate if the record itself contains it, for example in a json.RawMessage.
		if bytes.Contains(extended[len(dst):], replacement) && hasInvalidString(reflect.ValueOf(record), map[visited]bool{}) {
			return nil, errInvalidUTF8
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
	return bytes.Count(lines, []byte{'\n'}) == n && utf8.Valid(lines) && !bytes.Contains(lines, replacement)
}

// visited identifies a pointer, a map or a slice. Fields that JSON omits may form cycles of these.
type visited struct {
	address uintptr
	length  int
	of      reflect.Type
}

// hasInvalidString reports whether a string in v is not valid UTF-8.
func hasInvalidString(v reflect.Value, seen map[visited]bool) bool {
	if kind := v.Kind(); kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		key := visited{address: v.Pointer(), of: v.Type()}
		if kind == reflect.Slice {
			key.length = v.Len()
		}
		if seen[key] {
			return false
		}
		seen[key] = true
	}
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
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
