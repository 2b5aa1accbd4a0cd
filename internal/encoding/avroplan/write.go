package avroplan

import (
	"encoding"
	"encoding/binary"
	"encoding/json"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/timetext"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

func appendLong(dst []byte, v int64) []byte {
	u := zigzag(v)
	for u >= 1<<14 {
		dst = append(dst, byte(u)|0x80, byte(u>>7)|0x80)
		u >>= 14
	}
	if u >= 1<<7 {
		return append(dst, byte(u)|0x80, byte(u>>7))
	}
	return append(dst, byte(u))
}

// write appends the value at base.
func (p *program) write(dst []byte, base unsafe.Pointer, depth int) (_ []byte, ok bool) {
	if depth > maxDepth {
		return nil, false
	}
	steps := p.steps
	for n := range steps {
		s := &steps[n]
		at := unsafe.Add(base, s.offset)
		// The common steps have a switch of their own, which is too small for a jump table. Some CPUs
		// mispredict every indirect jump whose target changes.
		switch s.op {
		case opInt64:
			if u := zigzag(*(*int64)(at)); fitsWord(dst, u) {
				dst = appendWord(dst, u)
			} else {
				dst = appendLong(dst, *(*int64)(at))
			}
			continue
		case opString:
			v := *(*string)(at)
			if u := uint64(len(v)) << 1; u < 1<<14 {
				dst = appendShort(dst, u)
			} else {
				dst = appendLong(dst, int64(len(v)))
			}
			dst = append(dst, v...)
			continue
		case opBool:
			dst = append(dst, *(*byte)(at))
			continue
		case opLongs:
			if list := *(*[]int64)(at); s.packs && len(list) >= minPacked {
				dst = appendPackedLongs(dst, list)
			} else {
				dst = appendLongs(dst, list)
			}
			continue
		}
		switch s.op {
		case opInt8:
			dst = appendLong(dst, int64(*(*int8)(at)))
		case opInt16:
			dst = appendLong(dst, int64(*(*int16)(at)))
		case opInt32:
			dst = appendLong(dst, int64(*(*int32)(at)))
		case opUint8:
			dst = appendLong(dst, int64(*(*uint8)(at)))
		case opUint16:
			dst = appendLong(dst, int64(*(*uint16)(at)))
		case opUint32:
			dst = appendLong(dst, int64(*(*uint32)(at)))
		case opUint63:
			if *(*int64)(at) < 0 {
				return nil, false
			}
			dst = appendLong(dst, *(*int64)(at))
		case opFloat32:
			dst = binary.LittleEndian.AppendUint32(dst, *(*uint32)(at))
		case opFloat64:
			dst = binary.LittleEndian.AppendUint64(dst, *(*uint64)(at))
		case opBytes:
			v := *(*[]byte)(at)
			dst = append(appendLong(dst, int64(len(v))), v...)
		case opFixed:
			dst = append(dst, unsafe.Slice((*byte)(at), s.length)...)
		default:
			if dst, ok = s.write(dst, at, depth+s.levels); !ok {
				return nil, false
			}
		}
	}
	return dst, true
}

func appendLongs(dst []byte, list []int64) []byte {
	if len(list) > 0 {
		dst = appendLong(dst, int64(len(list)))
	}
	for _, v := range list {
		if u := zigzag(v); u < 1<<14 {
			dst = appendShort(dst, u)
		} else {
			dst = appendLong(dst, v)
		}
	}
	return append(dst, 0)
}

// write appends a value that has parts or a marshaler.
func (s *step) write(dst []byte, at unsafe.Pointer, depth int) ([]byte, bool) {
	if s.packs {
		if out, ok := s.appendPackedTime(dst, (*time.Time)(at)); ok {
			return out, true
		}
	}
	switch s.op {
	case opTime:
		start := len(dst)
		out, err := timetext.AppendRFC3339(append(dst, 0), *(*time.Time)(at))
		if err != nil {
			return nil, false
		}
		return setLength(out, start), true
	case opExactTime:
		return setLength(timetext.Append(append(dst, 0), *(*time.Time)(at)), len(dst)), true
	case opZonedTime:
		return setLength(timetext.AppendZoned(append(dst, 0), *(*time.Time)(at)), len(dst)), true
	case opNilable:
		if *(*unsafe.Pointer)(at) == nil { // The first word of a slice or a map is nil only if the value is.
			return append(dst, 0), true
		}
		return s.elem.write(append(dst, 2), at, depth)
	case opSlice:
		list := erased.RawSlice(at)
		return s.elem.writeList(dst, list.RawFirst(), list.Len, depth)
	case opArray:
		return s.elem.writeList(dst, at, s.length, depth)
	case opMap:
		return s.writeMap(dst, at, depth)
	case opOptional, opTarget:
		return s.writePointer(dst, *(*unsafe.Pointer)(at), depth)
	case opMessage: // Plan.onHeap ensures that at points into the heap.
		out, err := s.message.Append(append(dst, 0), erased.BorrowRaw(at))
		if err != nil {
			return nil, false
		}
		return setLength(out, len(dst)), true
	}
	return s.writeMarshaled(dst, at)
}

func (p *program) writeList(dst []byte, first unsafe.Pointer, n, depth int) (_ []byte, ok bool) {
	if n > 0 {
		dst = appendLong(dst, int64(n))
	}
	for i := range uintptr(n) {
		if dst, ok = p.write(dst, unsafe.Add(first, i*p.size), depth); !ok {
			return nil, false
		}
	}
	return append(dst, 0), true
}

func (s *step) writePointer(dst []byte, target unsafe.Pointer, depth int) ([]byte, bool) {
	switch {
	case s.op == opOptional && target == nil:
		return append(dst, 0), true
	case s.op == opOptional:
		dst = append(dst, 2)
	case target == nil:
		target = s.zero
	}
	if target == nil {
		return nil, false
	}
	if s.ambiguous {
		// The library writes nil as null, and may take the only key of a map for the name of a branch.
		if v := typewalk.ValueAt(s.elem.typ, target); v.IsNil() || v.Kind() == reflect.Map && v.Len() == 1 {
			return nil, false
		}
	}
	return s.elem.write(dst, target, depth)
}

// writeMarshaled calls a marshaler. Plan.onHeap ensures that at points into the heap.
func (s *step) writeMarshaled(dst []byte, at unsafe.Pointer) ([]byte, bool) {
	if s.zeroIsEmpty && typewalk.ValueAt(s.typ, at).IsZero() {
		return append(dst, 0), true
	}
	var b []byte
	var err error
	switch v := reflect.NewAt(s.typ, erased.BorrowRaw(at)).Interface(); s.op {
	case opAppendText:
		start := len(dst)
		if dst, err = v.(encoding.TextAppender).AppendText(append(dst, 0)); err != nil || len(dst) <= start {
			return nil, false
		}
		return setLength(dst, start), true
	case opText:
		b, err = v.(encoding.TextMarshaler).MarshalText()
	case opBinary:
		b, err = v.(encoding.BinaryMarshaler).MarshalBinary()
	default:
		b, err = v.(json.Marshaler).MarshalJSON()
	}
	return append(appendLong(dst, int64(len(b))), b...), err == nil
}

// setLength replaces the byte at start with the length of the bytes after it.
func setLength(dst []byte, start int) []byte {
	n := len(dst) - start - 1
	if n < 64 {
		dst[start] = byte(n << 1)
		return dst
	}
	var length [binary.MaxVarintLen64]byte
	return slices.Replace(dst, start, start+1, appendLong(length[:0], int64(n))...)
}
