package codec

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"github.com/weirstream/weir/internal/encoding/timetext"
	"math"
	"time"
)

// Record is a struct decoded by Untyped, as a list of its fields in order. It marshals to a JSON
// object.
type Record []Field

// Field is a field of a Record.
type Field struct {
	Name  string
	Value any
}

// Get returns the value of the named field, and reports whether the field exists.
func (r Record) Get(name string) (any, bool) {
	for _, f := range r {
		if f.Name == name {
			return f.Value, true
		}
	}
	return nil, false
}

// MarshalJSON implements json.Marshaler.
func (r Record) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, f := range r {
		if i > 0 {
			b.WriteByte(',')
		}
		name, err := json.Marshal(f.Name)
		if err != nil {
			return nil, err
		}
		value, err := json.Marshal(JSONValue(f.Value))
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", f.Name, err)
		}
		b.Write(name)
		b.WriteByte(':')
		b.Write(value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// JSONValue converts a value decoded by Untyped into a value that encoding/json can marshal.
// Infinities, NaN, durations and times outside the years 0 to 9999 become strings, and complex
// numbers become pairs.
func JSONValue(v any) any {
	switch v := v.(type) {
	case float32:
		return floatValue(float64(v), v)
	case float64:
		return floatValue(v, v)
	case complex128:
		return []any{floatValue(real(v), real(v)), floatValue(imag(v), imag(v))}
	case time.Duration:
		return v.String()
	case time.Time:
		if v.Year() < 0 || v.Year() > 9999 {
			return string(timetext.Append(nil, v))
		}
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = JSONValue(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for k := range v {
			out[k] = JSONValue(v[k])
		}
		return out
	}
	return v
}

func floatValue(f float64, as any) any {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return fmt.Sprint(f)
	}
	return as
}

// Decoder decodes a value from exactly src. The value does not alias src.
type Decoder func(src []byte) (any, error)

// Untyped returns a decoder for a format, for programs that do not have the Go type. Bools,
// numbers, strings, []byte and time.Time decode as those types, structs as Record, arrays and
// slices as []any, maps as map[string]any, and JSON as json.RawMessage. A Protobuf message that state has
// stored without a codec is a Record of the fields that are set, or a time.Time if it is a Timestamp. ok is false
// if the format does not belong to this package or its schema is invalid.
func Untyped(f Format) (d Decoder, ok bool) {
	if f.Version != 1 {
		return nil, false
	}
	switch f.ID {
	case "string", "text":
		return func(src []byte) (any, error) { return string(src), nil }, true
	case "bytes", "binary", "fixed", "raw":
		return func(src []byte) (any, error) { return bytes.Clone(src), nil }, true
	case "time":
		return func(src []byte) (any, error) { return Time().Decode(src) }, true
	case "json":
		return func(src []byte) (any, error) {
			if !json.Valid(src) {
				return nil, &DecodeError{Format: "json", Err: fmt.Errorf("invalid JSON")}
			}
			return json.RawMessage(bytes.Clone(src)), nil
		}, true
	case "avro":
		return untypedAvro(f.Schema)
	}
	l, err := parseLayout(f)
	if err != nil {
		return nil, false
	}
	return l.decoder(), true
}

// FixedSize returns the size in bytes of every value of a format, or 0 if the size varies or is
// unknown. It derives the size from the id and the schema if possible, and otherwise returns
// f.Size.
func FixedSize(f Format) int {
	switch f.ID {
	case "time":
		return timeSize
	case "string", "text", "bytes", "binary", "json", "avro", "raw", "fixed":
		return f.Size
	}
	if l, err := parseLayout(f); err == nil && f.Version == 1 {
		if n, fixed := l.size(); fixed {
			return n
		}
	}
	return f.Size
}

// decodeNumber decodes a number or bool of exactly src.
func decodeNumber(id string, src []byte) (any, error) {
	switch id {
	case "bool":
		return Bool().Decode(src)
	case "int8":
		return Int8().Decode(src)
	case "int16":
		return Int16().Decode(src)
	case "int32":
		return Int32().Decode(src)
	case "int64":
		return Int64().Decode(src)
	case "uint8":
		return Uint8().Decode(src)
	case "uint16":
		return Uint16().Decode(src)
	case "uint32":
		return Uint32().Decode(src)
	case "uint64":
		return Uint64().Decode(src)
	case "float32":
		return Float32().Decode(src)
	case "float64":
		return Float64().Decode(src)
	case "complex64":
		if len(src) != 8 {
			return nil, wrongSize(id, len(src), 8)
		}
		part := func(b []byte) float64 { return float64(math.Float32frombits(binary.LittleEndian.Uint32(b))) }
		return complex(part(src), part(src[4:])), nil
	case "complex128":
		if len(src) != 16 {
			return nil, wrongSize(id, len(src), 16)
		}
		part := func(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }
		return complex(part(src), part(src[8:])), nil
	}
	return nil, fmt.Errorf("format %q is not a number format", id)
}

// numberSize returns the size in bytes of a number or bool format, and 0 for any other id.
func numberSize(id string) int {
	switch id {
	case "bool", "int8", "uint8":
		return 1
	case "int16", "uint16":
		return 2
	case "int32", "uint32", "float32":
		return 4
	case "int64", "uint64", "float64", "complex64":
		return 8
	case "complex128":
		return 16
	}
	return 0
}
