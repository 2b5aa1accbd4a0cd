package jsonplan

import (
	"reflect"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Append appends the value at base. It returns false if the plan does not handle the value; the caller
// must then discard the returned slice.
func (p *Plan) Append(dst []byte, base unsafe.Pointer) ([]byte, bool) {
	if p.readOnly || (p.dynamic != nil && p.dynamic.foreign.Load()) {
		return dst, false
	}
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
	separator := byte('{')
	for f := p.first; f != nil; f = f.next {
		at := unsafe.Add(base, f.offset)
		if f.omits && (f.omitEmpty && f.empty(at) || f.omitZero != neverZero && f.zero(at)) {
			continue
		}
		start, n := len(dst), len(f.member)
		dst = slices.Grow(dst, 1+n)[:start+1+n]
		out, member := &dst[start], unsafe.StringData(f.member)
		*out, separator = separator, ','
		switch { // Two stores that overlap are faster than a call of copy. A member has at least four bytes.
		case n <= 8:
			store32(out, 1, load32(member, 0))
			store32(out, 1+n-4, load32(member, n-4))
		case n <= 16:
			store64(out, 1, load64(member, 0))
			store64(out, 1+n-8, load64(member, n-8))
		default:
			copy(dst[start+1:], f.member)
		}
		switch f.shortcut {
		case plainString:
			dst = AppendString(dst, *(*string)(at))
		case plainInt64:
			dst = appendInt(dst, *(*int64)(at))
		default:
			var ok bool
			if dst, ok = f.write(dst, at, depth); !ok {
				return dst, false
			}
		}
	}
	if separator == '{' {
		dst = append(dst, '{')
	}
	return append(dst, '}'), true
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
		return appendUint(dst, loadUint(f.kind, at)), true
	}
	return appendInt(dst, loadInt(f.kind, at)), true
}
