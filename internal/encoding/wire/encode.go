package wire

import (
	"encoding/binary"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// trackedDepth is the depth from which the encoder looks for cycles. Few values reach it.
const trackedDepth = 32

// encoder writes a column. The length of a slice, a map, a pointer or an opaque value is written as
// 0 for nil, and otherwise as one more than the length.
type encoder struct {
	buf []byte
	// start is where the column begins in buf.
	start int
	depth int
	// path holds the references beyond trackedDepth that lead to the current value.
	path  map[reference]bool
	zones zoneWriter
}

type reference struct {
	plan   *plan
	target unsafe.Pointer
	length int
}

// column writes n values, of which the first is at p and each next one is stride bytes further.
func (e *encoder) column(t *plan, p unsafe.Pointer, n int, stride uintptr) {
	switch t.form {
	case formPlain:
		e.plain(t, p, n, stride)
	case formString:
		e.strings(p, n, stride)
	case formStruct:
		for i := 0; i < len(t.fields) && n > 0; i++ {
			f := &t.fields[i]
			e.column(f.plan, unsafe.Add(p, f.offset), n, stride)
		}
	default:
		for i := range n {
			e.value(t, at(p, i, stride))
		}
	}
}

func (e *encoder) value(t *plan, p unsafe.Pointer) {
	switch t.form {
	case formArray:
		e.column(t.elem, p, t.typ.Len(), t.elem.size)
	case formSlice:
		s := erased.RawSlice(p)
		e.elements(t, s.RawFirst(), s.Len)
	case formPointer:
		e.elements(t, *(*unsafe.Pointer)(p), 1)
	case formMap:
		e.entries(t, p)
	case formTime:
		v := (*time.Time)(p)
		e.buf = binary.LittleEndian.AppendUint64(e.buf, uint64(v.Unix()))
		e.buf = binary.LittleEndian.AppendUint32(e.buf, uint32(v.Nanosecond()))
		e.buf = e.zones.append(e.buf, v.Location())
	case formOneof:
		e.oneof(t, p)
	case formZone:
		e.buf = e.zones.append(e.buf, *(**time.Location)(p))
	default:
		e.opaque(t, p)
	}
}

func (e *encoder) plain(t *plan, p unsafe.Pointer, n int, stride uintptr) {
	if n >= minWords && t.inWords() {
		for offset := uintptr(0); offset < t.size; offset += wordSize {
			e.words(unsafe.Add(p, offset), n, stride)
		}
		return
	}
	size, total := t.size, t.size*uintptr(n)
	if size == stride || n == 1 || total == 0 {
		e.buf = append(e.buf, bytesAt(p, total)...)
		return
	}
	from := len(e.buf)
	e.buf = slices.Grow(e.buf, int(total))[:from+int(total)]
	copyStrided(unsafe.Pointer(&e.buf[from]), size, p, stride, size, n)
}

// copyStrided copies n values of size bytes that have no pointers.
func copyStrided(dst unsafe.Pointer, dstStride uintptr, src unsafe.Pointer, srcStride, size uintptr, n int) {
	switch size {
	case 8:
		for i := range n {
			*(*[8]byte)(at(dst, i, dstStride)) = *(*[8]byte)(at(src, i, srcStride))
		}
	case 4:
		for i := range n {
			*(*[4]byte)(at(dst, i, dstStride)) = *(*[4]byte)(at(src, i, srcStride))
		}
	default:
		for i := range n {
			copy(bytesAt(at(dst, i, dstStride), size), bytesAt(at(src, i, srcStride), size))
		}
	}
}

func (e *encoder) strings(p unsafe.Pointer, n int, stride uintptr) {
	buf := e.buf
	for i := range n {
		s := *(*string)(at(p, i, stride))
		buf = append(binary.AppendUvarint(buf, uint64(len(s))), s...)
	}
	e.buf = buf
}

// elements writes the n values to which a slice or a pointer refers.
func (e *encoder) elements(t *plan, first unsafe.Pointer, n int) {
	if first == nil {
		e.buf = append(e.buf, 0)
		return
	}
	e.buf = binary.AppendUvarint(e.buf, uint64(n)+1)
	if t.elem.form == formPlain {
		e.plain(t.elem, first, n, t.elem.size)
		return
	}
	r := reference{t, first, n}
	e.enter(r)
	e.column(t.elem, first, n, t.elem.size)
	e.leave(r)
}

func (e *encoder) entries(t *plan, p unsafe.Pointer) {
	r := reference{t, *(*unsafe.Pointer)(p), erased.RawMapLen(p)}
	if r.target == nil {
		e.buf = append(e.buf, 0)
		return
	}
	e.buf = binary.AppendUvarint(e.buf, uint64(r.length)+1)
	e.enter(r)
	entry := t.entries.Take()
	*(*unsafe.Pointer)(entry.MapAt) = r.target
	var it reflect.MapIter
	for it.Reset(entry.Map); it.Next(); {
		entry.Key.SetIterKey(&it)
		entry.Value.SetIterValue(&it)
		e.column(t.key, entry.KeyAt, 1, t.key.size)
		e.column(t.elem, entry.ValueAt, 1, t.elem.size)
	}
	t.entries.Release(entry)
	e.leave(r)
}

// opaque writes the length in four bytes, because it is known only afterwards.
func (e *encoder) opaque(t *plan, p unsafe.Pointer) {
	e.buf = append(e.buf, 0, 0, 0, 0)
	if t.nilable && *(*unsafe.Pointer)(p) == nil {
		return
	}
	from := len(e.buf)
	out, err := t.opaque.Append(e.buf, erased.FromRaw(t.typ, p))
	if err != nil {
		fail("encode %v: %w", t.typ, err)
	}
	if len(out) < from || &out[0] != &e.buf[0] && string(out[e.start:from]) != string(e.buf[e.start:]) {
		fail("encode %v: the codec's Append must return dst with the value appended, but it dropped dst", t.typ)
	}
	e.buf = out
	e.checkSize()
	binary.LittleEndian.PutUint32(out[from-4:], uint32(len(out)-from)+1)
}

func (e *encoder) enter(r reference) {
	e.checkSize()
	e.depth++
	if e.depth <= trackedDepth {
		return
	}
	if e.path[r] {
		fail("a value of type %v refers to itself; remove the cycle, or give the type a codec with stream.WireCodec", r.plan.typ)
	}
	if e.depth > maxDepth {
		fail("a value of type %v is nested more than %d levels deep; flatten it, or give the type a codec with stream.WireCodec", r.plan.typ, maxDepth)
	}
	if e.path == nil {
		e.path = map[reference]bool{}
	}
	e.path[r] = true
}

func (e *encoder) leave(r reference) {
	if e.depth > trackedDepth {
		delete(e.path, r)
	}
	e.depth--
}

func (e *encoder) checkSize() {
	if len(e.buf)-e.start > maxBytes {
		fail("the records of one batch take more than 1 GiB; make the records smaller")
	}
}
