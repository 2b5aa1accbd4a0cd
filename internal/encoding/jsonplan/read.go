package jsonplan

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxNesting is the depth of unknown members beyond which decoding falls back to the library.
const maxNesting = 32

// Decode decodes src into the zero value at base. It returns false for any input that it does not handle, valid or
// not; the caller must then discard the partly written value.
func (p *Plan) Decode(src []byte, base unsafe.Pointer) (ok bool) {
	r := reader{plan: p}
	if p.onHeap {
		own := reflect.New(p.root.typ)
		ok = r.read(src, own.UnsafePointer())
		typewalk.ValueAt(p.root.typ, base).Set(own.Elem())
	} else {
		ok = r.read(src, base)
	}
	if ok {
		r.finish(base, 1)
	}
	return ok
}

// DecodeBatch decodes srcs into the consecutive zero values at first, which must be on the heap. For each input that
// it does not handle, it calls fallback with the partly written value. It returns the first error of fallback, and
// the caller must then discard all values.
func (p *Plan) DecodeBatch(srcs [][]byte, first unsafe.Pointer, fallback func(src []byte, at unsafe.Pointer) error) error {
	r := reader{plan: p}
	for i, src := range srcs {
		r.later = len(srcs) - 1 - i
		if at := unsafe.Add(first, uintptr(i)*p.root.size); !r.read(src, at) {
			if err := fallback(src, at); err != nil {
				return err
			}
		}
	}
	r.finish(first, len(srcs))
	return nil
}

// read decodes one record, and reports whether the plan handles it.
func (r *reader) read(src []byte, base unsafe.Pointer) bool {
	root, i := r.plan.root, skipSpace(src, 0)
	if o := root.nested; o != nil { // Most records are structs, and this saves a call for them.
		i = o.read(r, src, i, base)
	} else {
		i = root.value(r, src, i, base)
	}
	return i > 0 && skipSpace(src, i) == len(src)
}

// read reads an object at position i. Like the other parsing functions of a plan, it returns
// the position after the value, or 0 to fall back to the library.
func (p *object) read(r *reader, src []byte, i int, base unsafe.Pointer) int {
	if !has(src, i, '{') {
		return 0
	}
	i = skipSpace(src, i+1)
	if has(src, i, '}') {
		return i + 1
	}
	var filled, similar fieldSet
	// Members mostly come in the order of the fields.
	for expected := p.first; ; i++ {
		f := expected
		if f != nil && f.begins(src, i) {
			i += len(f.member)
		} else if f, i = p.member(src, skipSpace(src, i), expected, &similar); i == 0 {
			return 0
		}
		if f != nil {
			expected = f.next
			filled |= f.bit
		}
		switch {
		case f == nil:
			i = skip(src, skipSpace(src, i), maxNesting)
		case f.shortcut == plainString && has(src, i, '"') && r.depth == 0:
			at := (*string)(unsafe.Add(base, f.offset))
			if end := skipPlain(src, i+1); has(src, end, '"') {
				*at, i = view(src[i+1:end]), end+1
			} else {
				*at, i = r.specialText(src, i+1, end)
			}
		case f.shortcut == plainInt64 && i < len(src) && src[i]-'0' <= 9:
			i = f.integer(src, i, unsafe.Add(base, f.offset))
		default:
			i = f.value(r, src, skipSpace(src, i), unsafe.Add(base, f.offset))
		}
		if i == 0 {
			return 0
		}
		if !has(src, i, ',') {
			i = skipSpace(src, i)
			if !has(src, i, ',') {
				break
			}
		}
	}
	if p.mayBeMistaken(filled, similar) {
		return 0
	}
	return after(src, i, '}')
}

// begins reports whether the field's quoted name and a colon start at position i. It is false for a long name and
// near the end of the input.
func (f *field) begins(src []byte, i int) bool {
	if i+16 > len(src) || len(f.member) > 16 {
		return false
	}
	p := unsafe.SliceData(src)
	return load64(p, i)&f.masks[0] == f.words[0] && load64(p, i+8)&f.masks[1] == f.words[1]
}

// member reads a member name and its colon. It returns the field, or nil if the name is unknown,
// and the position after the colon. expected may be nil. The fields that resemble an unknown name are added to similar.
func (p *object) member(src []byte, i int, expected *field, similar *fieldSet) (*field, int) {
	if expected != nil {
		if end := literal(src, i, expected.member); end > 0 {
			return expected, end
		}
	}
	if !has(src, i, '"') {
		return nil, 0
	}
	end := skipPlain(src, i+1)
	if has(src, end, '"') {
		name, next := view(src[i+1:end]), after(src, skipSpace(src, end+1), ':')
		if !p.names.mayHold(name) {
			return nil, next
		}
		f := p.find(name)
		if f == nil {
			*similar |= p.similar(name)
		}
		return f, next
	}
	for _, f := range p.fields { // A name that is not ASCII must match exactly.
		if end := literal(src, i, f.member); end > 0 {
			return f, end
		}
	}
	return nil, 0
}

// value reads the value of a field.
func (f *field) value(r *reader, src []byte, i int, at unsafe.Pointer) int {
	if i >= len(src) {
		return 0
	}
	switch c := src[i]; {
	case f.indirect:
		return f.readIndirect(r, src, i, at)
	case c == 'n':
		return literal(src, i, "null")
	case f.parse != nil:
		return f.parse.read(src, i, at)
	case f.kind == reflect.String:
		if c != '"' {
			return 0
		}
		*(*string)(at), i = r.text(src, i+1)
		return i
	case f.kind == reflect.Bool:
		*(*bool)(at) = c == 't'
		if c == 't' {
			return literal(src, i, "true")
		}
		return literal(src, i, "false")
	case f.kind == reflect.Struct:
		return f.nested.read(r, src, i, at)
	case f.kind == reflect.Float32 || f.kind == reflect.Float64:
		return f.float(src, i, at)
	}
	return f.integer(src, i, at)
}

// skipSpace returns the position of the first byte at or after i that is not white space.
func skipSpace(src []byte, i int) int {
	for i < len(src) && src[i] <= ' ' && (src[i] == ' ' || src[i] == '\n' || src[i] == '\r' || src[i] == '\t') {
		i++
	}
	return i
}

func literal(src []byte, i int, want string) int {
	if end := i + len(want); end <= len(src) && string(src[i:end]) == want {
		return end
	}
	return 0
}

// after is literal for one byte.
func after(src []byte, i int, want byte) int {
	if has(src, i, want) {
		return i + 1
	}
	return 0
}
