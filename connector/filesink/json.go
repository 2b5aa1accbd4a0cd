package filesink

import (
	"bytes"
	"reflect"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/jsonloss"
)

// JSONLines returns a format that writes each record as a line of JSON, with [codec.JSON], in files
// that end in ".jsonl". A record is a bad record if it contains NaN, an infinite number or a string
// that is not valid UTF-8, if one of its marshalers fails, or if an interface in it holds a value of
// which JSON would lose a part. A type that JSON cannot write completely fails the job when it starts.
func JSONLines[T any]() Format[T] {
	dynamic, err := jsonloss.CheckType(reflect.TypeFor[T]())
	checker := new(jsonloss.Checker)
	f := &rowFormat[T]{extension: ".jsonl", err: err}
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
		if dynamic {
			if err := checker.Check(reflect.ValueOf(record)); err != nil {
				return nil, err
			}
		}
		return endLine(extended, len(dst))
	})
	if dynamic {
		f.appendRows = checkEach
		return f
	}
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

// firstVisit reports whether a walk reaches v for the first time, and records the visit.
func firstVisit(v reflect.Value, seen map[visited]bool) bool {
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
	return true
}

// hasInvalidString reports whether a string in v is not valid UTF-8.
func hasInvalidString(v reflect.Value, seen map[visited]bool) bool {
	if !firstVisit(v, seen) {
		return false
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
