package jsonplan

import (
	"encoding/binary"
	"math"
	"math/bits"
	"reflect"
	"strconv"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxNesting is the depth of unknown members beyond which decoding falls back to the library.
const maxNesting = 32

// reader is the state of decoding one value.
type reader struct {
	// depth is the number of pointers, lists and maps around the current position.
	depth int
	// block holds the strings within them. It only grows into its spare capacity.
	block []byte
}

// Read decodes src into the zero value at base, which must be on the heap. Strings of the value alias
// src until CopyStrings runs. Read returns false for any input that it does not handle, valid or not;
// the caller must then discard the partly written value.
func (p *Plan) Read(src []byte, base unsafe.Pointer) bool {
	var r reader
	i := skipSpace(src, 0)
	if o := p.root.nested; o != nil { // Most records are structs, and this saves a call for them.
		i = o.read(&r, src, i, base)
	} else {
		i = p.root.value(&r, src, i, base)
	}
	return i > 0 && skipSpace(src, i) == len(src)
}

// Decode is like Read, but accepts any address and copies the strings.
func (p *Plan) Decode(src []byte, base unsafe.Pointer) (ok bool) {
	if p.onHeap {
		own := reflect.New(p.root.typ)
		ok = p.Read(src, own.UnsafePointer())
		typewalk.ValueAt(p.root.typ, base).Set(own.Elem())
	} else {
		ok = p.Read(src, base)
	}
	if ok {
		p.CopyStrings(base, 1, 0)
	}
	return ok
}

// read reads an object at position i. Like the other parsing functions of a plan, it returns
// the position after the value, or 0 to fall back to the library.
func (p *object) read(r *reader, src []byte, i int, base unsafe.Pointer) int {
	if i >= len(src) || src[i] != '{' {
		return 0
	}
	if i = skipSpace(src, i+1); i < len(src) && src[i] == '}' {
		return i + 1
	}
	expected := 0
	for {
		// Members mostly come in the order of the fields.
		var f *field
		if expected < len(p.fields) && p.fields[expected].begins(src, i) {
			f = &p.fields[expected]
			i += len(f.member)
		} else if f, i = p.member(src, i); i == 0 {
			return 0
		}
		i = skipSpace(src, i)
		if f == nil {
			i = skip(src, i, maxNesting)
		} else {
			expected = f.index + 1
			i = f.value(r, src, i, unsafe.Add(base, f.offset))
		}
		if i == 0 {
			return 0
		}
		var more bool
		if i, more = nextElement(src, i, '}'); !more {
			return i
		}
	}
}

// begins reports whether the field's quoted name and a colon start at position i.
func (f *field) begins(src []byte, i int) bool {
	n := len(f.member)
	if n <= 8 && i+8 <= len(src) {
		return binary.LittleEndian.Uint64(src[i:])&f.mask == f.word
	}
	return i+n <= len(src) && string(src[i:i+n]) == f.member
}

// member reads a member name and its colon. It returns the field, or nil if the name is unknown,
// and the position after the colon.
func (p *object) member(src []byte, i int) (*field, int) {
	if i >= len(src) || src[i] != '"' {
		return nil, 0
	}
	end, plain := scanText(src, i+1)
	if end == 0 || !plain {
		return nil, 0
	}
	f, ok := p.find(src[i+1 : end])
	if i = skipSpace(src, end+1); !ok || i >= len(src) || src[i] != ':' {
		return nil, 0
	}
	return f, i + 1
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
		end, plain := scanText(src, i+1)
		if end == 0 {
			return readEscaped(src, i+1, (*string)(at))
		}
		text := src[i+1 : end]
		if !plain && !utf8.Valid(text) {
			return 0
		}
		if r.depth > 0 {
			text = r.keep(text, len(src)-i)
		}
		*(*string)(at) = unsafe.String(unsafe.SliceData(text), len(text))
		return end + 1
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

func (f *field) integer(src []byte, i int, at unsafe.Pointer) int {
	negative := src[i] == '-'
	if negative {
		i++
	}
	n, end := digits(src, i)
	if end == i || src[i] == '0' && end-i > 1 || end < len(src) && (src[end] == '.' || src[end]|0x20 == 'e') {
		return 0
	}
	if end-i > 19 {
		var err error
		if n, err = strconv.ParseUint(string(src[i:end]), 10, 64); err != nil {
			return 0
		}
	}
	if f.kind >= reflect.Uint {
		if negative {
			return 0
		}
		return storeUint(f.kind, n, at, end)
	}
	if n > math.MaxInt64 && (!negative || n != 1<<63) {
		return 0
	}
	v := int64(n)
	if negative {
		v = -v
	}
	return storeInt(f.kind, v, at, end)
}

func storeInt(kind reflect.Kind, v int64, at unsafe.Pointer, end int) int {
	switch {
	case kind == reflect.Int64:
		*(*int64)(at) = v
	case kind == reflect.Int && int64(int(v)) == v:
		*(*int)(at) = int(v)
	case kind == reflect.Int32 && int64(int32(v)) == v:
		*(*int32)(at) = int32(v)
	case kind == reflect.Int16 && int64(int16(v)) == v:
		*(*int16)(at) = int16(v)
	case kind == reflect.Int8 && int64(int8(v)) == v:
		*(*int8)(at) = int8(v)
	default:
		return 0
	}
	return end
}

func storeUint(kind reflect.Kind, v uint64, at unsafe.Pointer, end int) int {
	switch {
	case kind == reflect.Uint64:
		*(*uint64)(at) = v
	case kind == reflect.Uint && uint64(uint(v)) == v:
		*(*uint)(at) = uint(v)
	case kind == reflect.Uint32 && uint64(uint32(v)) == v:
		*(*uint32)(at) = uint32(v)
	case kind == reflect.Uint16 && uint64(uint16(v)) == v:
		*(*uint16)(at) = uint16(v)
	case kind == reflect.Uint8 && uint64(uint8(v)) == v:
		*(*uint8)(at) = uint8(v)
	default:
		return 0
	}
	return end
}

func (f *field) float(src []byte, i int, at unsafe.Pointer) int {
	end := number(src, i)
	if end == 0 {
		return 0
	}
	s := unsafe.String(&src[i], end-i)
	if f.kind == reflect.Float32 {
		v, err := strconv.ParseFloat(s, 32)
		if err != nil {
			return 0
		}
		*(*float32)(at) = float32(v)
		return end
	}
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0
	}
	*(*float64)(at) = v
	return end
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

const (
	everyByte = 0x0101010101010101
	highBits  = 0x8080808080808080
)

// specialBytes sets the high bit of the lowest byte of w that is a quote, a backslash, a control
// character or not ASCII. The bits of higher bytes are meaningless.
func specialBytes(w uint64) uint64 {
	return (zeros(w^'"'*everyByte) | zeros(w^'\\'*everyByte) | (w - ' '*everyByte) | w) & highBits
}

// zeros sets the high bit of the lowest zero byte of w. It also sets it in bytes above 0x80, and
// possibly in bytes after the first zero.
func zeros(w uint64) uint64 { return w - everyByte }

// scanText scans a string whose characters begin at i. It returns the position of the closing quote
// and whether all characters are ASCII. end is 0 if the string has escapes or control characters.
func scanText(src []byte, i int) (end int, plain bool) {
	plain = true
	for i+8 <= len(src) {
		odd := specialBytes(binary.LittleEndian.Uint64(src[i:]))
		if odd == 0 {
			i += 8
			continue
		}
		i += bits.TrailingZeros64(odd) >> 3
		switch c := src[i]; {
		case c == '"':
			return i, plain
		case c < utf8.RuneSelf:
			return 0, false
		}
		plain = false
		i++
	}
	for ; i < len(src); i++ {
		switch c := src[i]; {
		case c == '"':
			return i, plain
		case c == '\\', c < ' ':
			return 0, false
		case c >= utf8.RuneSelf:
			plain = false
		}
	}
	return 0, false
}

// digits returns the value of the digits at i and the position after them. The value may overflow
// for more than 19 digits.
func digits(src []byte, i int) (uint64, int) {
	n := uint64(0)
	for i+8 <= len(src) {
		w := binary.LittleEndian.Uint64(src[i:]) ^ '0'*everyByte
		if (w+0x76*everyByte|w)&highBits != 0 {
			break
		}
		// Combine eight digits at once: first into pairs, then the pairs into one number.
		w = w*10 + w>>8
		w = (w&0x000000ff000000ff*(100+1_000_000<<32) + w>>16&0x000000ff000000ff*(1+10_000<<32)) >> 32
		n = n*100_000_000 + w
		i += 8
	}
	for ; i < len(src) && src[i]-'0' <= 9; i++ {
		n = n*10 + uint64(src[i]-'0')
	}
	return n, i
}
