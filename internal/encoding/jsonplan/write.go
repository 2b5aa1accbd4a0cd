package jsonplan

import (
	"encoding/binary"
	stdjson "encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Append appends the value at base. It returns false if the plan does not handle the value; the caller
// must then discard the returned slice.
func (p *Plan) Append(dst []byte, base unsafe.Pointer) ([]byte, bool) {
	if p.onHeap {
		own := reflect.New(p.root.typ)
		own.Elem().Set(typewalk.ValueAt(p.root.typ, base))
		base = own.UnsafePointer()
	}
	if o := p.root.nested; o != nil {
		return o.write(dst, base, 0)
	}
	return p.root.write(dst, base, 0)
}

func (p *object) write(dst []byte, base unsafe.Pointer, depth int) ([]byte, bool) {
	dst = append(dst, '{')
	more := false
	for n := range p.fields {
		f := &p.fields[n]
		at := unsafe.Add(base, f.offset)
		if f.omitEmpty && f.empty(at) {
			continue
		}
		if more {
			dst = append(dst, ',')
		}
		more = true
		var ok bool
		if dst, ok = f.write(append(dst, f.member...), at, depth); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

// empty reports whether omitempty omits the field. A struct is never empty.
func (f *field) empty(at unsafe.Pointer) bool {
	switch f.kind {
	case reflect.String:
		return *(*string)(at) == ""
	case reflect.Bool:
		return !*(*bool)(at)
	case reflect.Float32:
		return *(*float32)(at) == 0
	case reflect.Float64:
		return *(*float64)(at) == 0
	case reflect.Struct:
		return false
	case reflect.Pointer:
		return *(*unsafe.Pointer)(at) == nil
	case reflect.Slice:
		return erased.RawSlice(at).Len == 0
	case reflect.Array:
		return f.typ.Len() == 0
	case reflect.Map:
		return erased.RawMapLen(at) == 0
	}
	if f.kind >= reflect.Uint {
		return loadUint(f.kind, at) == 0
	}
	return loadInt(f.kind, at) == 0
}

func (f *field) write(dst []byte, at unsafe.Pointer, depth int) ([]byte, bool) {
	if f.indirect {
		return f.writeIndirect(dst, at, depth+1)
	}
	switch f.kind {
	case reflect.String:
		return AppendString(dst, *(*string)(at)), true
	case reflect.Bool:
		return strconv.AppendBool(dst, *(*bool)(at)), true
	case reflect.Float32:
		return appendFloat(dst, float64(*(*float32)(at)), 32)
	case reflect.Float64:
		return appendFloat(dst, *(*float64)(at), 64)
	case reflect.Struct:
		if f.parse != nil { // It has the layout of time.Time.
			return appendTimestamp(dst, *(*time.Time)(at))
		}
		return f.nested.write(dst, at, depth)
	}
	if f.kind >= reflect.Uint {
		return strconv.AppendUint(dst, loadUint(f.kind, at), 10), true
	}
	return strconv.AppendInt(dst, loadInt(f.kind, at), 10), true
}

func loadInt(kind reflect.Kind, at unsafe.Pointer) int64 {
	switch kind {
	case reflect.Int8:
		return int64(*(*int8)(at))
	case reflect.Int16:
		return int64(*(*int16)(at))
	case reflect.Int32:
		return int64(*(*int32)(at))
	case reflect.Int:
		return int64(*(*int)(at))
	}
	return *(*int64)(at)
}

func loadUint(kind reflect.Kind, at unsafe.Pointer) uint64 {
	switch kind {
	case reflect.Uint8:
		return uint64(*(*uint8)(at))
	case reflect.Uint16:
		return uint64(*(*uint16)(at))
	case reflect.Uint32:
		return uint64(*(*uint32)(at))
	case reflect.Uint:
		return uint64(*(*uint)(at))
	}
	return *(*uint64)(at)
}

// AppendString appends a string in quotes.
func AppendString(dst []byte, s string) []byte {
	if !verbatim(s) {
		b, err := stdjson.Marshal(s)
		if err != nil {
			panic(err) // every string can be encoded
		}
		return append(dst, b...)
	}
	dst = append(dst, '"')
	dst = append(dst, s...)
	return append(dst, '"')
}

// verbatim reports whether s needs no escaping. encoding/json escapes characters that are special
// in JSON, HTML or JavaScript.
func verbatim(s string) bool {
	i, plain := 0, true
	b := unsafe.Slice(unsafe.StringData(s), len(s))
	for ; i+8 <= len(b); i += 8 {
		w := binary.LittleEndian.Uint64(b[i:])
		html := (zeros(w^'<'*everyByte) | zeros(w^'>'*everyByte) | zeros(w^'&'*everyByte)) & highBits
		if specialBytes(w)|html != 0 {
			break
		}
	}
	for _, c := range b[i:] {
		switch {
		case c < ' ', c == '"', c == '\\', c == '<', c == '>', c == '&':
			return false
		case c >= utf8.RuneSelf:
			plain = false
		}
	}
	return plain || utf8.ValidString(s) && !strings.Contains(s, "\u2028") && !strings.Contains(s, "\u2029")
}

// appendFloat appends a number as encoding/json does, with an exponent only if the number is very
// large or very small.
func appendFloat(dst []byte, v float64, size int) ([]byte, bool) {
	if math.IsInf(v, 0) || math.IsNaN(v) {
		return dst, false
	}
	form := byte('f')
	abs := math.Abs(v)
	if abs != 0 && (size == 64 && (abs < 1e-6 || abs >= 1e21) || size == 32 && (float32(abs) < 1e-6 || float32(abs) >= 1e21)) {
		form = 'e'
	}
	dst = strconv.AppendFloat(dst, v, form, -1, size)
	if n := len(dst); form == 'e' && n >= 4 && dst[n-4] == 'e' && dst[n-2] == '0' {
		dst[n-2] = dst[n-1] // drop the exponent's leading zero
		dst = dst[:n-1]
	}
	return dst, true
}
