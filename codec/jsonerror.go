package codec

import (
	"bytes"
	stdjson "encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
)

const (
	// maxJSONMessage limits, in bytes, a message of encoding/json or of an unmarshaler.
	// Both may quote a whole value.
	maxJSONMessage = 300
	// Limits of the search for the member that an unmarshaler has refused.
	maxSearchedBytes = 64 << 10
	maxSearchedDepth = 8
	maxSearchedPath  = 256
)

// jsonError decodes once more with encoding/json, whose errors have exact
// positions. Failures are rare.
func jsonError(t reflect.Type, src []byte, err error) error {
	decode := func(src []byte) error { return stdjson.Unmarshal(src, reflect.New(t).Interface()) }
	if std := decode(src); std != nil {
		err = std
	}
	offset, message := len(src), shorten(err.Error())
	if syntax, ok := errors.AsType[*stdjson.SyntaxError](err); ok {
		offset = int(syntax.Offset)
	} else if typ, ok := errors.AsType[*stdjson.UnmarshalTypeError](err); ok && !isTimeWithoutString(err) {
		offset = int(typ.Offset)
		short := *typ
		if literal, ok := strings.CutPrefix(typ.Value, "number "); ok && len(message) < len(err.Error()) {
			short.Value = "number " + printable.Excerpt(literal)
			message = shorten(short.Error())
		}
		message += numberRemedy(typ)
	} else if explained := explainValue(err); explained != "" {
		message = explained
		if path := failingMember(src, decode, err.Error()); path != "" {
			message = "member " + printable.Excerpt(path) + ": " + message
		}
	}
	if message != err.Error() {
		err = &rewordedError{message, err}
	}
	return &DecodeError{Format: "json", Offset: offset, Err: err}
}

// rewordedError replaces the message of an error.
type rewordedError struct {
	message string
	cause   error
}

func (e *rewordedError) Error() string { return e.message }
func (e *rewordedError) Unwrap() error { return e.cause }

func shorten(message string) string { return printable.Head(message, maxJSONMessage) }

// numberRemedy returns a hint that names the field type that accepts the rejected number, or "".
func numberRemedy(e *stdjson.UnmarshalTypeError) string {
	if e.Type == nil {
		return ""
	}
	switch kind := e.Type.Kind(); {
	case e.Value == "string" && (kind == reflect.Float32 || kind == reflect.Float64):
		return "; for a number in quotes use the field type codec.LenientFloat"
	case kind < reflect.Int || kind > reflect.Uint64:
		return ""
	case e.Value == "string":
		return "; for a number in quotes use the field type codec.LenientInt"
	case strings.HasSuffix(e.Value, ".0"):
		return "; for an integer that ends in .0 use the field type codec.LenientInt"
	}
	return ""
}

// explainValue returns the message for an error of time.Time or of a field type of this
// package, and "" for other errors.
func explainValue(err error) string {
	const epoch = "codec.UnixSeconds, codec.UnixMillis or codec.UnixMicros"
	if _, ok := errors.AsType[*valueError](err); ok {
		return shorten(err.Error())
	}
	if parse, ok := errors.AsType[*time.ParseError](err); ok && parse.Layout == time.RFC3339 {
		return fmt.Sprintf("parsing time %s: it is not RFC 3339; for a time with a space or without a zone use the field type codec.Timestamp, for a number %s",
			printable.Excerpt(parse.Value), epoch)
	}
	if isTimeWithoutString(err) {
		return timeWithoutString + "; for a number use the field type " + epoch
	}
	return ""
}

const timeWithoutString = "Time.UnmarshalJSON: input is not a JSON string"

// isTimeWithoutString reports whether the JSON value of a time.Time was not a string.
// Go 1.27 returns an UnmarshalTypeError for that, and Go 1.26 an error without a type.
func isTimeWithoutString(err error) bool {
	if typ, ok := errors.AsType[*stdjson.UnmarshalTypeError](err); ok {
		return typ.Type == reflect.TypeFor[time.Time]()
	}
	return strings.HasPrefix(err.Error(), timeWithoutString)
}

// failingMember returns the path of the member for which decode fails with a message,
// or "". encoding/json does not add the path to the errors of unmarshalers.
func failingMember(src []byte, decode func([]byte) error, message string) string {
	if len(src) > maxSearchedBytes {
		return ""
	}
	var path []string
	var before, after string
	for len(path) < maxSearchedDepth && len(before) < maxSearchedPath {
		name, value := findMember(src, func(name string, value []byte) bool {
			err := decode(fmt.Appendf(nil, "%s{%s:%s}%s", before, jsonplan.AppendString(nil, name), value, after))
			return err != nil && err.Error() == message
		})
		if value == nil {
			break
		}
		path, src = append(path, name), value
		before, after = before+"{"+string(jsonplan.AppendString(nil, name))+":", after+"}"
	}
	return strings.Join(path, ".")
}

// findMember returns the first member of an object that matches. The value is nil if
// there is none.
func findMember(object []byte, matches func(name string, value []byte) bool) (string, []byte) {
	d := stdjson.NewDecoder(bytes.NewReader(object))
	if open, err := d.Token(); err != nil || open != stdjson.Delim('{') {
		return "", nil
	}
	for d.More() {
		token, err := d.Token()
		var value stdjson.RawMessage
		if err != nil || d.Decode(&value) != nil {
			break
		}
		if name, _ := token.(string); matches(name, value) {
			return name, value
		}
	}
	return "", nil
}
