package jsonplan

import (
	"bytes"
	"encoding"
	"encoding/base64"
	stdjson "encoding/json"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// readIndirect reads a value for which field.indirect is true.
func (f *field) readIndirect(r *reader, src []byte, i int, at unsafe.Pointer) int {
	switch {
	case f.hook != noHook:
		return f.readHooked(src, i, at)
	case f.quoted && src[i] == 'n':
		return literal(src, i, "null")
	case f.quoted:
		return f.elem.readQuoted(r, src, i, at)
	case r.depth == maxDepth:
		return 0
	case f.embedded != nil:
		return f.readPromoted(r, src, i, (*unsafe.Pointer)(at))
	case f.kind != reflect.Array && *(*unsafe.Pointer)(at) != nil:
		return 0 // The member is repeated, and the library merges the two values.
	case src[i] == 'n':
		return literal(src, i, "null")
	case f.isNumber:
		return r.readNumber(src, i, (*string)(at))
	case f.kind == reflect.Slice && f.elem == nil:
		return readBase64(src, i, (*[]byte)(at))
	}
	r.depth++
	switch f.kind {
	case reflect.Pointer:
		target := reflect.New(f.elem.typ).UnsafePointer()
		*(*unsafe.Pointer)(at) = target
		i = f.elem.value(r, src, i, target)
	case reflect.Interface:
		*(*any)(at), i = f.dynamic.read(r, src, i)
	case reflect.Slice:
		i = f.readSlice(r, src, i, at)
	case reflect.Array:
		i = f.readArray(r, src, i, at)
	default:
		i = f.readMap(r, src, i, at)
	}
	r.depth--
	return i
}

// readPromoted reads a field behind an embedded pointer. The first such field allocates the target, even if it is null.
func (f *field) readPromoted(r *reader, src []byte, i int, pointer *unsafe.Pointer) int {
	if *pointer == nil {
		*pointer = reflect.New(f.embedded).UnsafePointer()
	}
	r.depth++ // Strings behind a pointer must not alias the input.
	i = f.elem.value(r, src, i, unsafe.Add(*pointer, f.elem.offset))
	r.depth--
	return i
}

// firstElement reads the opening bracket at position i. Its results are those of nextElement.
func firstElement(src []byte, i int, opening, closing byte) (at int, more bool) {
	if src[i] != opening {
		return 0, false
	}
	if i = skipSpace(src, i+1); i < len(src) && src[i] == closing {
		return i + 1, false
	}
	return i, true
}

func (f *field) readSlice(r *reader, src []byte, i int, at unsafe.Pointer) int {
	list := erased.RawSlice(at)
	list.SetRawFirst(unsafe.Pointer(new([0]uint64)))
	i, more := firstElement(src, i, '[', ']')
	for ; more; i, more = nextElement(src, i, ']') {
		if list.Len == list.Cap {
			f.grow(at, max(1, list.Len, f.elem.guessCount(src[i:], list.Len)))
		}
		list.Len++
		if i = f.elem.value(r, src, i, unsafe.Add(list.RawFirst(), uintptr(list.Len-1)*f.elem.size)); i == 0 {
			return 0
		}
	}
	list.Cap = list.Len // Two appends to the list must not share memory.
	return i
}

// grow adds room for n elements to the slice at the given address. The common kinds need no reflection, because
// their layout does not depend on the name of their type.
func (f *field) grow(at unsafe.Pointer, n int) {
	switch kind := f.elem.kind; {
	case kind == reflect.String:
		growSlice((*[]string)(at), n)
	case kind == reflect.Interface:
		growSlice((*[]any)(at), n)
	case kind <= reflect.Float64 && f.elem.size == 8:
		growSlice((*[]uint64)(at), n)
	default:
		typewalk.ValueAt(f.typ, at).Grow(n)
	}
}

func growSlice[E any](list *[]E, n int) { *list = append(make([]E, 0, len(*list)+n), *list...) }

// guessCount estimates how many elements of a list remain in src after n have been read.
func (f *field) guessCount(src []byte, n int) int {
	if n > 0 || f.indirect && f.dynamic == nil {
		return min(4, int(256/(f.size+1)))
	}
	src = src[:min(len(src), 4096)]
	if end := bytes.IndexByte(src, ']'); end >= 0 {
		src = src[:end]
	}
	if f.nested != nil { // The braces may belong to inner objects.
		return min(bytes.Count(src, []byte{'{'}), 4, int(256/(f.size+1)))
	}
	n = bytes.Count(src, []byte{','}) + 1
	if f.kind > reflect.Float64 {
		return min(n, 8) // The commas may be within the elements.
	}
	return n
}

func (f *field) readArray(r *reader, src []byte, i int, at unsafe.Pointer) int {
	n, length := 0, f.typ.Len()
	i, more := firstElement(src, i, '[', ']')
	for ; more && n < length; i, more = nextElement(src, i, ']') {
		if i = f.elem.value(r, src, i, unsafe.Add(at, uintptr(n)*f.elem.size)); i == 0 {
			return 0
		}
		n++
	}
	if more || n < length {
		return 0
	}
	return i
}

func readBase64(src []byte, i int, at *[]byte) int {
	if src[i] != '"' {
		return 0
	}
	end := skipPlain(src, i+1)
	if !has(src, end, '"') {
		return 0
	}
	b := make([]byte, base64.StdEncoding.DecodedLen(end-i-1))
	n, err := base64.StdEncoding.Decode(b, src[i+1:end])
	if err != nil {
		return 0
	}
	*at = b[:n:n]
	return end + 1
}

// readHooked calls an unmarshaler with a copy of its input, which it may retain or change.
// Plan.onHeap ensures that at points into the heap.
func (f *field) readHooked(src []byte, i int, at unsafe.Pointer) int {
	v := reflect.NewAt(f.typ, erased.BorrowRaw(at)).Interface()
	if f.hook == jsonMethods {
		end := skip(src, i, maxNesting)
		if end == 0 || v.(stdjson.Unmarshaler).UnmarshalJSON(bytes.Clone(src[i:end])) != nil {
			return 0
		}
		return end
	}
	if src[i] != '"' {
		return 0
	}
	end := skipUnicode(src, skipPlain(src, i+1))
	text, end := unescape(bytes.Clone(src[i+1:end]), src, end)
	if end == 0 || v.(encoding.TextUnmarshaler).UnmarshalText(text) != nil {
		return 0
	}
	return end
}
