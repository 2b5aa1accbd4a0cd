package filesink

import (
	"bytes"
	"encoding/json"
	"reflect"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/internal/jsonloss"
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
		// U+FFFD is legitimate if the record itself contains it, for example in a json.RawMessage.
		if hasReplacement(extended[len(dst):]) && jsonloss.HasInvalidString(reflect.ValueOf(record)) {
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
			if extended, err = badrecord.Append(c, extended, records[i]); err != nil {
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

// standardReplacement is what encoding/json writes in place of a byte that is not valid UTF-8: the
// escape of U+FFFD until Go 1.26, and the character itself since Go 1.27.
var standardReplacement = func() []byte {
	quoted, _ := json.Marshal("\xff") // Every string can be encoded.
	return bytes.Trim(quoted, `"`)
}()

// hasReplacement reports whether an encoder of codec.JSON may have replaced an invalid byte. Unlike
// jsonloss.HasReplacement, it ignores a character that only the user's marshaler can have written.
func hasReplacement(data []byte) bool {
	return bytes.Contains(data, []byte(`\ufffd`)) || bytes.Contains(data, standardReplacement)
}

// plainJSONLines reports whether the encoding of n records needs no check of each record.
func plainJSONLines(lines []byte, n int) bool {
	return bytes.Count(lines, []byte{'\n'}) == n && utf8.Valid(lines) && !hasReplacement(lines)
}
