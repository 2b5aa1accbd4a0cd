package jsonplan

import (
	"bytes"
	"encoding"
	"encoding/base64"
	stdjson "encoding/json"
	"reflect"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxTextBlock bounds the memory that a retained string of a list or a map keeps alive.
const maxTextBlock = 512

// keep returns a copy of text. rest is the length of the remaining input, which bounds the total
// length of the strings that are still to come.
func (r *reader) keep(text []byte, rest int) []byte {
	if len(text) == 0 {
		return nil
	}
	if len(text) > cap(r.block)-len(r.block) {
		r.block = make([]byte, 0, max(len(text), min(rest/2, maxTextBlock)))
	}
	r.block = append(r.block, text...)
	return r.block[len(r.block)-len(text):]
}

// readIndirect reads a pointer, a list, a map or a value with a hook.
func (f *field) readIndirect(r *reader, src []byte, i int, at unsafe.Pointer) int {
	switch {
	case f.hook != noHook:
		return f.readHooked(src, i, at)
	case r.depth == maxDepth:
		return 0
	case f.kind != reflect.Array && *(*unsafe.Pointer)(at) != nil:
		return 0 // The member is repeated, and the library merges the two values.
	case src[i] == 'n':
		return literal(src, i, "null")
	case f.elem == nil:
		return readBase64(src, i, (*[]byte)(at))
	}
	r.depth++
	switch f.kind {
	case reflect.Pointer:
		target := reflect.New(f.elem.typ).UnsafePointer()
		*(*unsafe.Pointer)(at) = target
		i = f.elem.value(r, src, i, target)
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
			typewalk.ValueAt(f.typ, at).Grow(max(1, list.Len, f.elem.guessCount(src[i:], list.Len)))
		}
		list.Len++
		if i = f.elem.value(r, src, i, unsafe.Add(list.RawFirst(), uintptr(list.Len-1)*f.elem.size)); i == 0 {
			return 0
		}
	}
	list.Cap = list.Len // Two appends to the list must not share memory.
	return i
}

// guessCount estimates how many elements of a list remain in src after n have been read.
func (f *field) guessCount(src []byte, n int) int {
	if n > 0 || f.indirect || f.kind == reflect.Struct {
		return min(4, int(256/(f.size+1)))
	}
	src = src[:min(len(src), 4096)]
	if end := bytes.IndexByte(src, ']'); end >= 0 {
		src = src[:end]
	}
	n = bytes.Count(src, []byte{','}) + 1
	if f.kind == reflect.String {
		return min(n, 8) // The commas may be within the strings.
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

func (f *field) readMap(r *reader, src []byte, i int, at unsafe.Pointer) int {
	m := reflect.MakeMap(f.typ)
	*(*unsafe.Pointer)(at) = m.UnsafePointer()
	i, more := firstElement(src, i, '{', '}')
	if !more {
		return i
	}
	e := f.entries.Take()
	for ; more; i, more = nextElement(src, i, '}') {
		if i = f.key.readKey(r, src, i, e.KeyAt); i == 0 {
			return 0
		}
		if i = skipSpace(src, i); i >= len(src) || src[i] != ':' {
			return 0
		}
		if i = f.elem.value(r, src, skipSpace(src, i+1), e.ValueAt); i == 0 {
			return 0
		}
		m.SetMapIndex(e.Key, e.Value)
		e.Key.SetZero()
		e.Value.SetZero()
	}
	f.entries.Release(e)
	return i
}

// isIntegerKey reports whether the map key f is a number, which JSON puts in quotes.
func (f *field) isIntegerKey() bool { return f.kind <= reflect.Uint64 && f.hook == noHook }

func (f *field) readKey(r *reader, src []byte, i int, at unsafe.Pointer) int {
	switch {
	case i+1 >= len(src) || src[i] != '"':
		return 0
	case !f.isIntegerKey():
		return f.value(r, src, i, at)
	}
	if i = f.integer(src, i+1, at); i == 0 {
		return 0
	}
	return literal(src, i, `"`)
}

func readBase64(src []byte, i int, at *[]byte) int {
	if src[i] != '"' {
		return 0
	}
	end, _ := scanText(src, i+1)
	if end == 0 {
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
	text, end := unescape(src, i+1)
	if end == 0 || v.(encoding.TextUnmarshaler).UnmarshalText(text) != nil {
		return 0
	}
	return end
}

// readEscaped reads a string whose characters begin at i into memory of its own.
func readEscaped(src []byte, i int, at *string) int {
	text, end := unescape(src, i)
	*at = unsafe.String(unsafe.SliceData(text), len(text))
	return end
}

// unescape returns a copy of the string whose characters begin at i, and the position after it.
// It declines invalid UTF-8 and unpaired surrogates, which the library replaces.
func unescape(src []byte, i int) (text []byte, end int) {
	if end = skipText(src, i); end == 0 || !utf8.Valid(src[i:end]) {
		return nil, 0
	}
	rest := src[i : end-1] // skipText has validated its escapes.
	text = make([]byte, 0, len(rest))
	for {
		n := bytes.IndexByte(rest, '\\')
		if n < 0 {
			return append(text, rest...), end
		}
		c := rune(rest[n+1])
		text, rest = append(text, rest[:n]...), rest[n+2:]
		switch c {
		case 'b':
			c = '\b'
		case 'f':
			c = '\f'
		case 'n':
			c = '\n'
		case 'r':
			c = '\r'
		case 't':
			c = '\t'
		case 'u':
			c, rest = hexRune(rest), rest[4:]
			if !utf16.IsSurrogate(c) {
				break
			}
			if !bytes.HasPrefix(rest, []byte(`\u`)) {
				return nil, 0
			}
			c, rest = utf16.DecodeRune(c, hexRune(rest[2:])), rest[6:]
			if c == utf8.RuneError {
				return nil, 0
			}
		}
		text = utf8.AppendRune(text, c)
	}
}

// hexRune returns the value of the four hexadecimal digits at the start of b.
func hexRune(b []byte) rune {
	n, _ := strconv.ParseUint(string(b[:4]), 16, 16)
	return rune(n)
}
