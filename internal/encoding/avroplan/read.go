package avroplan

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/timetext"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// declined is the position that the functions of a reader return if the plan does not
// handle the input. Otherwise they return the position after what they have read.
const declined = -1

type reader struct {
	src []byte
	arena
	// copied is nil, or a copy of src that belongs to the value, so that its strings can be parts of the copy.
	copied unsafe.Pointer
	// parts is the result of Plan.PartBytes so far.
	parts int
	// unpacker is set by Packed.AppendAvro.
	unpacker *unpacker
	from     marshaler.Origin
}

// long reads a number. It accepts the position declined, and returns it again.
func long(src []byte, i int) (int64, int) {
	var u uint64
	for shift := uint(0); uint(i) < uint(len(src)); shift += 7 {
		b := src[i]
		i++
		if shift == 63 && b > 1 {
			break
		}
		u |= uint64(b&0x7f) << (shift & 63)
		if b < 0x80 {
			return unzigzag(u), i
		}
	}
	return 0, declined
}

// count reads the number of the following items, each of which takes at least minBytes.
// The number is 0 if the position is declined.
func count(src []byte, i, minBytes int) (int, int) {
	n, i := long(src, i)
	// The first comparison prevents an overflow of the product.
	if rest := uint64(len(src) - i); uint64(n) > min(rest, math.MaxInt32) || uint64(n)*uint64(minBytes) > rest {
		return 0, declined
	}
	return int(n), i
}

// shortCount is count for a positive number in one byte, and is small enough to be inlined. It
// returns 0 for all other input.
func shortCount(src []byte, i int) int {
	if uint(i) < uint(len(src)) && src[i]&0x81 == 0 && int(src[i]>>1) < len(src)-i {
		return int(src[i] >> 1)
	}
	return 0
}

// stringLength is count for the bytes of a string. Lengths of one and of two bytes take the same branches.
func stringLength(src []byte, i int) (n, end int) {
	if i+1 < len(src) && src[i]&src[i+1] < 0x80 {
		v, _, end := shortLong(uint64(src[i])|uint64(src[i+1])<<8, i)
		if uint64(v) <= uint64(len(src)-end) {
			return int(v), end
		}
	}
	return count(src, i, 1)
}

// endOfList reads the end of a list or a map whose first block had n items.
func endOfList(src []byte, i, n int) int {
	switch {
	case n == 0:
		return i
	case uint(i) < uint(len(src)) && src[i] == 0:
		return i + 1
	}
	return declined
}

// read decodes the value at position i into the zero value at base.
func (r *reader) read(p *program, i int, base unsafe.Pointer, depth int) int {
	if depth > maxDepth {
		return declined
	}
	src, steps := r.src, p.steps
	for k := 0; k < len(steps) && i >= 0; k++ {
		s := &steps[k]
		at := unsafe.Add(base, s.offset)
		var n int
		switch s.op { // The common steps avoid a jump table; see program.write.
		case opInt64:
			if w := wordAt(src, i); w&moreBits != moreBits {
				u, size := firstOfWord(w)
				*(*int64)(at) = unzigzag(u)
				i += size
			} else {
				*(*int64)(at), i = long(src, i)
			}
			continue
		case opString:
			if n, i = stringLength(src, i); n == 0 {
				continue
			}
			if r.copied != nil {
				*(*string)(at) = unsafe.String((*byte)(unsafe.Add(r.copied, i)), n)
			} else {
				*(*string)(at) = unsafe.String(r.clone(src[i:i+n]), n)
			}
			i += n
			continue
		case opBool:
			if i >= len(src) || src[i] > 1 {
				return declined
			}
			*(*bool)(at) = src[i] == 1
			i++
			continue
		case opLongs:
			if s.isPackedAt(src, i) {
				i = r.readPackedLongs(i, (*[]int64)(at))
			} else {
				i = r.readLongs(i, (*[]int64)(at))
			}
			continue
		}
		switch s.op {
		case opInt8, opInt16, opInt32, opUint8, opUint16, opUint32, opUint63:
			i = readNarrow(s.op, src, i, at)
		case opFloat32:
			if len(src)-i < 4 {
				return declined
			}
			*(*uint32)(at) = binary.LittleEndian.Uint32(src[i:])
			i += 4
		case opFloat64:
			if len(src)-i < 8 {
				return declined
			}
			*(*uint64)(at) = binary.LittleEndian.Uint64(src[i:])
			i += 8
		case opBytes:
			*(*[]byte)(at) = []byte{}
			if n, i = count(src, i, 1); n > 0 {
				*(*[]byte)(at) = unsafe.Slice(r.clone(src[i:i+n]), n)
				i += n
			}
		case opFixed:
			if len(src)-i < s.length {
				return declined
			}
			i += copy(unsafe.Slice((*byte)(at), s.length), src[i:])
		case opSlice, opArray:
			i = r.readList(s, i, at, depth+s.levels)
		case opMap:
			i = r.readMap(s, i, at, depth+s.levels)
		case opOptional, opTarget, opNilable:
			i = r.readPointer(s, i, at, depth+s.levels)
		default:
			if s.isPackedAt(src, i) {
				i = s.readPackedTime(src, i, (*time.Time)(at))
				continue
			}
			if n, i = count(src, i, 1); i < 0 || s.unmarshal(src[i:i+n], at, r.from) != nil {
				return declined
			}
			i += n
		}
	}
	return i
}

// maxIntBytes is the longest encoding of an Avro int that the library accepts.
const maxIntBytes = 5

// readNarrow reads an integer whose type does not hold every long.
func readNarrow(o op, src []byte, start int, at unsafe.Pointer) int {
	v, i := long(src, start)
	var fits bool
	switch o {
	case opInt8:
		*(*int8)(at), fits = int8(v), int64(int8(v)) == v
	case opInt16:
		*(*int16)(at), fits = int16(v), int64(int16(v)) == v
	case opInt32:
		*(*int32)(at), fits = int32(v), int64(int32(v)) == v
	case opUint8:
		*(*uint8)(at), fits = uint8(v), int64(uint8(v)) == v
	case opUint16:
		*(*uint16)(at), fits = uint16(v), int64(uint16(v)) == v
	case opUint32:
		*(*uint32)(at), fits = uint32(v), int64(uint32(v)) == v
	default:
		*(*int64)(at), fits = v, v >= 0
	}
	if !fits || o != opUint63 && i-start > maxIntBytes {
		return declined
	}
	return i
}

func (r *reader) readLongs(i int, at *[]int64) int {
	src := r.src
	n, i := count(src, i, 1)
	if n == 0 {
		*at = []int64{}
		return i
	}
	list := unsafe.Slice((*int64)(r.aligned(8*n)), n)
	*at = list
	for ; len(list) >= 4 && i+8 <= len(src); list = list[4:] {
		w := binary.LittleEndian.Uint64(src[i:])
		if w&(w>>8)&moreBits != 0 {
			break // A number has more than two bytes.
		}
		list[0], w, i = shortLong(w, i)
		list[1], w, i = shortLong(w, i)
		list[2], w, i = shortLong(w, i)
		list[3], _, i = shortLong(w, i)
	}
	for k := range list {
		if i >= 0 && i+1 < len(src) && src[i]&src[i+1] < 0x80 {
			list[k], _, i = shortLong(uint64(src[i])|uint64(src[i+1])<<8, i)
		} else {
			list[k], i = long(src, i)
		}
	}
	return endOfList(src, i, n)
}

// shortLong takes a number of one or two bytes from w, which holds the bytes at position i. It has no
// branch, because the two lengths often alternate.
func shortLong(w uint64, i int) (v int64, rest uint64, end int) {
	more := w >> 7 & 1
	u := w&0x7f | w>>1&0x3f80&-more
	return unzigzag(u), w >> 8 >> (w >> 4 & 8), i + 1 + int(more)
}

func (r *reader) readList(s *step, i int, at unsafe.Pointer, depth int) int {
	elem := s.elem
	n, i := count(r.src, i, elem.minBytes)
	if s.op == opSlice {
		at = r.makeSlice(s, n, at)
	} else if n != s.length {
		return declined
	}
	for k := 0; k < n && i >= 0; k++ {
		i = r.read(elem, i, unsafe.Add(at, uintptr(k)*elem.size), depth)
	}
	return endOfList(r.src, i, n)
}

// makeSlice sets the nil slice at the given address to n zero elements, and returns the
// address of the first. The slice has no spare capacity, so two appends to it do not share memory.
func (r *reader) makeSlice(s *step, n int, at unsafe.Pointer) unsafe.Pointer {
	list := erased.RawSlice(at)
	switch {
	case n == 0 || s.elem.size == 0:
		list.SetRawFirst(unsafe.Pointer(new([0]uint64)))
	case s.elem.hasPointers:
		typewalk.ValueAt(s.typ, at).Grow(n)
	default:
		list.SetRawFirst(r.aligned(n * int(s.elem.size)))
	}
	list.Len, list.Cap = n, n
	return list.RawFirst()
}

func (r *reader) readPointer(s *step, i int, at unsafe.Pointer, depth int) int {
	if s.op != opTarget {
		if i >= len(r.src) || r.src[i]&^2 != 0 {
			return declined
		}
		i++
		if r.src[i-1] == 0 {
			return i
		}
	}
	if s.op == opNilable {
		return r.read(s.elem, i, at, depth)
	}
	var target unsafe.Pointer
	if s.elem.hasPointers || s.elem.size == 0 {
		target = reflect.New(s.elem.typ).UnsafePointer()
	} else {
		target = r.aligned(int(s.elem.size))
	}
	*(*unsafe.Pointer)(at) = target
	return r.read(s.elem, i, target, depth)
}

// unmarshal calls an unmarshaler. Except for a time, Plan.onHeap ensures that at points
// into the heap.
func (s *step) unmarshal(b []byte, at unsafe.Pointer, from marshaler.Origin) (err error) {
	if s.op == opTime || s.op == opExactTime {
		*(*time.Time)(at), err = timetext.Parse(b)
		return err
	}
	if s.op == opZonedTime {
		*(*time.Time)(at), err = timetext.ParseZoned(b)
		return err
	}
	if s.op == opMessage {
		return s.message.Decode(b, erased.BorrowRaw(at))
	}
	if len(b) == 0 && (s.zeroIsEmpty || s.op == opJSON) { // The conversion of older values also leaves a new field empty.
		return nil
	}
	switch v := reflect.NewAt(s.typ, erased.BorrowRaw(at)).Interface(); s.op {
	case opBinary:
		return marshaler.ByBinary.Unmarshal(b, v, from)
	case opJSON:
		return marshaler.ByJSON.Unmarshal(b, v, from)
	default:
		return marshaler.ByText.Unmarshal(b, v, from)
	}
}
