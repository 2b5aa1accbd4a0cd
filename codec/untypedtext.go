package codec

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"github.com/weirstream/weir/internal/encoding/timetext"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// ParseText converts a key from text to its encoding in the key format f of a snapshot. A string is
// taken literally, a number or bool is written as in Go, and bytes are hexadecimal. A struct or
// array is JSON: either an array of its parts in order, such as [1,"a"], or, if the format has
// field names, an object such as {"N":1,"Name":"a"}. A name may differ from its field in case,
// underscores and hyphens, as order_id does from OrderID. Sixteen bytes may be written as a UUID. A time is
// RFC 3339 with any year, or another text that Timestamp reads.
func ParseText(f Format, text string) ([]byte, error) {
	if f.ID == "string" && f.Version == 1 {
		return []byte(text), nil
	}
	l, err := parseLayout(f)
	if err != nil || f.Version != 1 {
		return nil, fmt.Errorf("keys of format %s cannot be given as text", f.Describe())
	}
	var v any = text
	if l.id == "struct" || l.id == "array" {
		d := json.NewDecoder(bytes.NewReader([]byte(text)))
		d.UseNumber()
		if err := d.Decode(&v); err != nil || d.More() {
			return nil, fmt.Errorf("write a key of format %s as a JSON array of its parts in order, such as [1,\"a\"]", f.ID)
		}
	}
	b, err := l.encode(nil, v)
	if err != nil {
		return nil, fmt.Errorf("not a key of format %s: %w", f.ID, printable.Cause(err))
	}
	return b, nil
}

// partsOf returns the parts of a struct or array in order. v is a JSON array of the parts, or an
// object with the fields of a struct.
func (l *layout) partsOf(v any) ([]any, error) {
	if parts, ok := v.([]any); ok {
		return parts, nil
	}
	object, ok := v.(map[string]any)
	if !ok || l.id != "struct" {
		return nil, fmt.Errorf("%v is not an array of parts", printable.Value(v))
	}
	if len(object) != len(l.fields) {
		return nil, fmt.Errorf("got %d fields, want %d", len(object), len(l.fields))
	}
	parts := make([]any, len(l.fields))
	for i, f := range l.fields {
		if parts[i], ok = l.member(object, f.name); !ok {
			return nil, fmt.Errorf("field %s is missing", f.name)
		}
	}
	return parts, nil
}

// member returns the member with the name of a field, or else with another spelling that no other field
// shares. The object has as many members as l has fields, so two such members leave a field missing.
func (l *layout) member(object map[string]any, field string) (any, bool) {
	if v, ok := object[field]; ok {
		return v, true
	}
	matches := func(name string) bool { return strings.EqualFold(separators.Replace(name), separators.Replace(field)) }
	if slices.ContainsFunc(l.fields, func(f layoutField) bool { return f.name != field && matches(f.name) }) {
		return nil, false
	}
	for name, v := range object {
		if matches(name) {
			return v, true
		}
	}
	return nil, false
}

var separators = strings.NewReplacer("_", "", "-", "")

// encode is the inverse of decode. v is a decoded JSON value or a string.
func (l *layout) encode(dst []byte, v any) ([]byte, error) {
	switch l.id {
	case "struct", "array":
		parts, err := l.partsOf(v)
		if err != nil {
			return nil, err
		}
		forms := make([]*layout, len(l.fields))
		for i := range l.fields {
			forms[i] = l.fields[i].form
		}
		for range l.n {
			forms = append(forms, l.elem)
		}
		if len(parts) != len(forms) {
			return nil, fmt.Errorf("got %d parts, want %d", len(parts), len(forms))
		}
		for i := range parts {
			if dst, err = forms[i].encode(dst, parts[i]); err != nil {
				return nil, err
			}
		}
		return dst, nil
	case "string":
		s, ok := v.(string)
		if !ok {
			return nil, fmt.Errorf("%v is not a string", printable.Value(v))
		}
		return append(binary.AppendUvarint(dst, uint64(len(s))), s...), nil
	}
	text := fmt.Sprint(v)
	if l.id == "time" {
		return encodeTime(dst, text)
	}
	if l.id == "bytes" {
		if len(text) == 36 && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-' {
			text = text[:8] + text[9:13] + text[14:18] + text[19:23] + text[24:]
		}
		b, err := hex.DecodeString(text)
		if err == nil && len(b) != l.n {
			err = fmt.Errorf("got %d bytes, want %d", len(b), l.n)
		}
		return append(dst, b...), err
	}
	return encodeNumber(dst, l.id, text)
}

func encodeTime(dst []byte, text string) ([]byte, error) {
	t, err := timetext.Parse([]byte(text))
	if err != nil {
		var variant Timestamp
		if variant.UnmarshalText([]byte(text)) != nil {
			return nil, fmt.Errorf("%v is not a time such as 2026-03-01T12:30:00Z", printable.Value(text))
		}
		t = variant.Time
	}
	return Time().Append(dst, t)
}

func encodeNumber(dst []byte, id, text string) ([]byte, error) {
	size := numberSize(id)
	var word uint64
	var err error
	switch id[0] {
	case 'b':
		var b bool
		if b, err = strconv.ParseBool(text); b {
			word = 1
		}
	case 'i':
		var n int64
		n, err = strconv.ParseInt(text, 10, 8*size)
		word = uint64(n)
	case 'u':
		word, err = strconv.ParseUint(text, 10, 8*size)
	case 'f':
		var f float64
		f, err = strconv.ParseFloat(text, 8*size)
		word = canonicalFloat(f, size)
	default:
		err = errors.New("complex numbers cannot be keys")
	}
	if err != nil {
		return nil, err
	}
	return append(dst, binary.LittleEndian.AppendUint64(nil, word)[:size]...), nil
}

// canonicalFloat returns the bits of f as a key: all NaNs are equal, and so are both zeros.
func canonicalFloat(f float64, size int) uint64 {
	switch {
	case f == 0:
		return 0
	case size == 4 && math.IsNaN(f):
		return 0x7FC00000
	case size == 4:
		return uint64(math.Float32bits(float32(f)))
	case math.IsNaN(f):
		return 0x7FF8000000000000
	}
	return math.Float64bits(f)
}
