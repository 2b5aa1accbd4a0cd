package fixed

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Layout describes the encoding of a type. It is immutable.
type Layout struct {
	typ   reflect.Type
	name  string
	parts []part
	// bools are the encoded positions that hold 0 or 1.
	bools []int
	size  int
	plain bool
}

type partKind uint8

const (
	// raw parts have the same bytes in memory and in the encoding, except for the byte order of
	// each number of width bytes.
	raw partKind = iota
	// signed and unsigned are an int and a uint of 4 bytes, encoded as 8.
	signed
	unsigned
)

// part is size bytes at offset off of the value.
type part struct {
	kind             partKind
	off, size, width uintptr
}

var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// Of returns the layout of t, or an error that names the field in which t holds pointers.
func Of(t reflect.Type) (*Layout, error) {
	l := &Layout{typ: t}
	name, err := l.add(t, 0)
	if err != nil {
		return nil, fmt.Errorf("%v is not free of pointers: %w", t, err)
	}
	l.name = name
	l.plain = len(l.parts) == 1 && l.parts[0].kind == raw && l.parts[0].size == t.Size() && !l.parts[0].swaps()
	l.size = max(l.size, 1)
	return l, nil
}

// String describes the layout, for example "int64" or "struct{Sum float64; N int64}". The
// description is stored in snapshots and compared on restore.
func (l *Layout) String() string { return l.name }

// Size returns the number of encoded bytes. It is never 0: an empty type is encoded as one zero
// byte.
func (l *Layout) Size() int { return l.size }

// Plain reports whether the encoding equals the representation in memory.
func (l *Layout) Plain() bool { return l.plain }

// View returns the value whose memory is at the start of b, without a copy. b must be aligned as the processor requires.
func (l *Layout) View(b []byte) erased.Ref {
	if invariants.Enabled && uintptr(len(b)) < l.typ.Size() {
		panic(fmt.Sprintf("fixed: %d bytes are used as %v", len(b), l.typ))
	}
	return erased.FromRaw(l.typ, unsafe.Pointer(unsafe.SliceData(b)))
}

// Memory is the inverse of View. If the layout is plain, the result is the encoded form of *v.
func (l *Layout) Memory(v erased.Ref) []byte {
	return unsafe.Slice((*byte)(v.Raw(l.typ)), l.typ.Size())
}

// Append appends the encoded form of *v.
func (l *Layout) Append(dst []byte, v erased.Ref) []byte { return l.AppendRaw(dst, v.Raw(l.typ)) }

// Load decodes src, which must have exactly Size bytes, into *v.
func (l *Layout) Load(v erased.Ref, src []byte) error { return l.LoadRaw(v.Raw(l.typ), src) }

// AppendRaw is Append for a value in state memory.
func (l *Layout) AppendRaw(dst []byte, v unsafe.Pointer) []byte {
	if l.plain {
		return append(dst, unsafe.Slice((*byte)(v), l.size)...)
	}
	if len(l.parts) == 0 {
		return append(dst, 0)
	}
	for i := range l.parts {
		p := &l.parts[i]
		at := unsafe.Add(v, p.off)
		switch p.kind {
		case raw:
			dst = append(dst, unsafe.Slice((*byte)(at), p.size)...)
			if p.swaps() {
				swap(dst[len(dst)-int(p.size):], p.width)
			}
		case signed:
			dst = binary.LittleEndian.AppendUint64(dst, uint64(*(*int)(at)))
		case unsigned:
			dst = binary.LittleEndian.AppendUint64(dst, uint64(*(*uint)(at)))
		}
	}
	return dst
}

// LoadRaw is Load for a value in state memory.
func (l *Layout) LoadRaw(v unsafe.Pointer, src []byte) error {
	if len(src) != l.size {
		return fmt.Errorf("got %d bytes, but %s takes %d", len(src), l.name, l.size)
	}
	for _, at := range l.bools {
		if src[at] > 1 {
			return fmt.Errorf("%s: byte %d is %#x, which is not a valid bool", l.name, at, src[at])
		}
	}
	for i := range l.parts {
		p := &l.parts[i]
		if err := p.load(unsafe.Add(v, p.off), src); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		src = src[p.encoded():]
	}
	return nil
}

func (p *part) load(at unsafe.Pointer, src []byte) error {
	switch p.kind {
	case raw:
		b := unsafe.Slice((*byte)(at), p.size)
		copy(b, src)
		if p.swaps() {
			swap(b, p.width)
		}
	case signed:
		v := int64(binary.LittleEndian.Uint64(src))
		if v < math.MinInt32 || v > math.MaxInt32 {
			return fmt.Errorf("%d does not fit into an int of 32 bits", v)
		}
		*(*int)(at) = int(v)
	case unsigned:
		v := binary.LittleEndian.Uint64(src)
		if v > math.MaxUint32 {
			return fmt.Errorf("%d does not fit into a uint of 32 bits", v)
		}
		*(*uint)(at) = uint(v)
	}
	return nil
}

func (p *part) swaps() bool { return !littleEndian && p.width > 1 }

// encoded is the number of encoded bytes.
func (p *part) encoded() int {
	if p.kind != raw {
		return 8
	}
	return int(p.size)
}

// swap reverses the bytes of each number of width bytes in b.
func swap(b []byte, width uintptr) {
	for number := range slices.Chunk(b, int(width)) {
		slices.Reverse(number)
	}
}
