package wire

import (
	"encoding/binary"
	"math"
	"math/bits"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// Pointer-free values of up to sharedSize bytes, such as short strings, share blocks of blockSize
// bytes. That saves most allocations, and a value that is kept holds little memory with it.
const (
	blockSize  = 512
	sharedSize = 128
)

// decoder reads what encoder has written.
type decoder struct {
	src []byte
	// at is the position of the next byte in src.
	at int
	// unclaimed is the number of bytes of src that no allocated value accounts for. It keeps the
	// memory for all values, however they nest, proportional to the input.
	unclaimed int
	depth     int
	// The first used bytes of block belong to decoded values.
	block *[blockSize]byte
	used  uintptr
	zones zoneReader
}

func (d *decoder) column(t *plan, p unsafe.Pointer, n int, stride uintptr) {
	switch t.form {
	case formPlain:
		d.plain(t, p, n, stride)
	case formString:
		d.strings(p, n, stride)
	case formStruct:
		for i := 0; i < len(t.fields) && n > 0; i++ {
			f := &t.fields[i]
			d.column(f.plan, unsafe.Add(p, f.offset), n, stride)
		}
	default:
		for i := range n {
			d.value(t, at(p, i, stride))
		}
	}
}

func (d *decoder) value(t *plan, p unsafe.Pointer) {
	switch t.form {
	case formArray:
		d.column(t.elem, p, t.typ.Len(), t.elem.size)
	case formSlice:
		d.slice(t, p)
	case formPointer:
		d.pointer(t, (*unsafe.Pointer)(p))
	case formMap:
		d.entries(t, p)
	case formTime:
		b := d.take(12)
		seconds := binary.LittleEndian.Uint64(b)
		nanos := binary.LittleEndian.Uint32(b[8:])
		zone := d.zones.read(d)
		if zone == nil || nanos >= 1e9 {
			malformed("invalid time")
		}
		*(*time.Time)(p) = time.Unix(int64(seconds), int64(nanos)).In(zone)
	case formOneof:
		d.oneof(t, p)
	case formZone:
		*(**time.Location)(p) = d.zones.read(d)
	default:
		d.opaque(t, p)
	}
}

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.src)-d.at) {
		malformed("it ends early")
	}
	from := d.at
	d.at += int(n)
	return d.src[from:d.at]
}

func (d *decoder) uvarint() uint64 {
	if d.at < len(d.src) && d.src[d.at] < 0x80 {
		d.at++
		return uint64(d.src[d.at-1])
	}
	v, n := binary.Uvarint(d.src[d.at:])
	if n <= 0 {
		malformed("invalid length")
	}
	d.at += n
	return v
}

// claim accounts for n values that take at least size bytes each, and returns n.
func (d *decoder) claim(n uint64, size int) int {
	high, total := bits.Mul64(n, uint64(size))
	if high != 0 || total > uint64(d.unclaimed) || n > math.MaxInt {
		malformed("a length exceeds the data")
	}
	d.unclaimed -= int(total)
	return int(n)
}

func (d *decoder) plain(t *plan, p unsafe.Pointer, n int, stride uintptr) {
	if n >= minWords && t.inWords() {
		for offset := uintptr(0); offset < t.size; offset += wordSize {
			d.words(unsafe.Add(p, offset), n, stride)
		}
		return
	}
	data := d.take(uint64(t.size) * uint64(n))
	if t.bools {
		checkBools(t, data)
	}
	if t.size == stride || n == 1 || len(data) == 0 {
		copy(bytesAt(p, uintptr(len(data))), data)
		return
	}
	copyStrided(p, stride, unsafe.Pointer(&data[0]), t.size, t.size, n)
}

// checkBools checks the bools in data, which holds any number of values of t.
func checkBools(t *plan, data []byte) {
	switch {
	case t.elem != nil:
		checkBools(t.elem, data)
	case t.fields == nil:
		for _, b := range data {
			if b > 1 {
				malformed("invalid bool")
			}
		}
	default:
		for _, f := range t.fields {
			for i := f.offset; f.plan.bools && i < uintptr(len(data)); i += t.size {
				checkBools(f.plan, data[i:i+f.plan.size])
			}
		}
	}
}

// allocate returns size bytes for values without pointers. align is a power of two up to 8.
func (d *decoder) allocate(size, align uintptr) unsafe.Pointer {
	if size == 0 || size > sharedSize {
		return unsafe.Pointer(unsafe.SliceData(make([]uint64, (size+7)/8)))
	}
	from := (d.used + align - 1) &^ (align - 1)
	if d.block == nil || from+size > blockSize {
		d.block, from = (*[blockSize]byte)(unsafe.Pointer(new([blockSize / 8]uint64))), 0
	}
	d.used = from + size
	return unsafe.Pointer(&d.block[from])
}

// clone returns a copy of b that has no spare capacity.
func (d *decoder) clone(b []byte) []byte {
	c := bytesAt(d.allocate(uintptr(len(b)), 1), uintptr(len(b)))
	copy(c, b)
	return c
}

func (d *decoder) strings(p unsafe.Pointer, n int, stride uintptr) {
	for i := range n {
		var s string
		switch b := d.take(d.uvarint()); {
		case len(b) > sharedSize:
			s = string(b)
		case len(b) > 0:
			s = unsafe.String(&d.clone(b)[0], len(b))
		}
		*(*string)(at(p, i, stride)) = s
	}
}

func (d *decoder) slice(t *plan, p unsafe.Pointer) {
	s := erased.RawSlice(p)
	*s = erased.Slice{}
	length := d.uvarint()
	if length == 0 {
		return
	}
	n := d.claim(length-1, t.elem.minSize())
	if t.elem.form == formPlain || n == 0 {
		s.SetRawFirst(d.allocate(uintptr(n)*t.elem.size, uintptr(t.elem.typ.Align())))
	} else {
		reflect.NewAt(t.typ, p).Elem().Grow(n)
	}
	s.Len, s.Cap = n, n
	d.elements(t.elem, s.RawFirst(), n)
}

func (d *decoder) pointer(t *plan, p *unsafe.Pointer) {
	*p = nil
	switch d.uvarint() {
	case 0:
		return
	case 2:
	default:
		malformed("invalid pointer")
	}
	d.claim(1, t.elem.minSize())
	if t.elem.form == formPlain {
		*p = d.allocate(t.elem.size, uintptr(t.elem.typ.Align()))
	} else {
		*p = reflect.New(t.elem.typ).UnsafePointer()
	}
	d.elements(t.elem, *p, 1)
}

func (d *decoder) elements(t *plan, first unsafe.Pointer, n int) {
	if t.form == formPlain {
		d.plain(t, first, n, t.size)
		return
	}
	d.enter()
	d.column(t, first, n, t.size)
	d.depth--
}

func (d *decoder) entries(t *plan, p unsafe.Pointer) {
	*(*unsafe.Pointer)(p) = nil
	length := d.uvarint()
	if length == 0 {
		return
	}
	n := d.claim(length-1, t.key.minSize()+t.elem.minSize())
	if t.key.size == 0 && n > 1 {
		malformed("a map has more entries than keys")
	}
	d.enter()
	m, entry := reflect.MakeMapWithSize(t.typ, n), t.entries.Take()
	for range n {
		d.column(t.key, entry.KeyAt, 1, t.key.size)
		d.column(t.elem, entry.ValueAt, 1, t.elem.size)
		m.SetMapIndex(entry.Key, entry.Value)
	}
	t.entries.Release(entry)
	*(*unsafe.Pointer)(p) = m.UnsafePointer()
	d.depth--
}

// opaque passes a copy of the bytes, because a codec or a marshaler may keep them.
func (d *decoder) opaque(t *plan, p unsafe.Pointer) {
	length := binary.LittleEndian.Uint32(d.take(4))
	switch {
	case length > 0:
		if err := t.opaque.Decode(d.clone(d.take(uint64(length-1))), erased.FromRaw(t.typ, p)); err != nil {
			fail("decode %v: %w", t.typ, err)
		}
	case t.nilable:
		zeroed(t.typ, erased.FromRaw(t.typ, p))
	default:
		malformed("a value is missing")
	}
}

func (d *decoder) enter() {
	d.depth++
	if d.depth > maxDepth {
		malformed("a value is nested too deeply")
	}
}
