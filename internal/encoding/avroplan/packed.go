package avroplan

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/timetext"
)

// Packed is a plan for values that stay in memory and change often. The packed form of a value is its
// Avro encoding, except that the parts whose encoding is costly may be replaced:
//
//	list of longs  marker, log2 of the width (1 byte), count (a long), the elements with that width
//	time           marker, Unix seconds (8 bytes), nanoseconds (4 bytes), offset in minutes (2 bytes)
//
// An Avro encoding is therefore a packed form too. Numbers are in the byte order of the machine, so the
// packed form must not leave the process. A Packed is safe for concurrent use.
type Packed struct{ plan *Plan }

// The marker takes the place of a count or a length. It is a negative long with a needless second byte,
// which no encoder writes. Its first byte does not occur in UTF-8.
const (
	markerStart = 0xF7
	markerBytes = 2
)

// Packed returns the packed plan for the type of p, or nil if the type has no part to pack.
func (p *Plan) Packed() *Packed {
	c := newCompiler(p.rules)
	c.packs = true
	plan := c.compile(p.root.typ)
	if c.packed {
		return &Packed{plan}
	}
	return nil
}

// Append is Plan.Append for the packed form. It declines the same values.
func (p *Packed) Append(dst []byte, v unsafe.Pointer) ([]byte, bool) { return p.plan.Append(dst, v) }

// NewDecoder returns a decoder of the packed form. Its results equal those of the Avro encoding.
func (p *Packed) NewDecoder() *Decoder { return p.plan.NewDecoder() }

// AppendAvro appends the Avro encoding of the packed form src. It calls no marshaler, and copies whatever
// it does not recognize.
func (p *Packed) AppendAvro(dst, src []byte) []byte {
	if bytes.IndexByte(src, markerStart) < 0 {
		return append(dst, src...)
	}
	u := unpacker{dst: dst}
	r := reader{src: src, unpacker: &u}
	r.measure(p.plan.root, 0, 0, false)
	return append(u.dst, src[u.done:]...)
}

// unpacker is the output of AppendAvro. dst holds the Avro encoding of the input before position done.
type unpacker struct {
	dst  []byte
	done int
}

// unpack converts the packed part at position i, and returns the position after it.
func (u *unpacker) unpack(s *step, src []byte, i int) (end int) {
	before := src[u.done:i]
	if s.op == opLongs {
		n, shift, first := packedCount(src, i)
		if n == 0 {
			return declined
		}
		u.dst = appendLong(append(u.dst, before...), int64(n))
		var room [32]int64
		for end = first; n > 0; n -= len(room) {
			part := room[:min(n, len(room))]
			widen(part, src[end:], shift)
			for _, v := range part {
				u.dst = appendLong(u.dst, v)
			}
			end += len(part) << shift
		}
		u.dst = append(u.dst, 0)
	} else {
		var t time.Time
		if end = s.readPackedTime(src, i, &t); end < 0 {
			return declined
		}
		u.dst = append(u.dst, before...)
		appendText := timetext.Append
		if s.op == opZonedTime {
			appendText = timetext.AppendZoned
		}
		u.dst = setLength(appendText(append(u.dst, 0), t), len(u.dst))
	}
	u.done = end
	return end
}

// isPackedAt reports whether the part of s at position i is packed.
func (s *step) isPackedAt(src []byte, i int) bool {
	return s.packs && i+1 < len(src) && src[i] == markerStart && src[i+1] == 0
}

// minPacked is the length below which a list gains nothing from packing.
const minPacked = 4

// appendPackedLongs uses the smallest width that holds all elements, so most lists are about as long as in
// Avro.
func appendPackedLongs(dst []byte, list []int64) []byte {
	var magnitudes uint64
	for _, v := range list {
		magnitudes |= uint64(v ^ v>>63)
	}
	shift := bits.Len(uint(bits.Len64(magnitudes) / 8))
	dst = appendLong(append(dst, markerStart, 0, byte(shift)), int64(len(list)))
	start, size := len(dst), len(list)<<shift
	dst = slices.Grow(dst, size)[:start+size]
	to := unsafe.Pointer(&dst[start])
	switch shift {
	case 0:
		for k, v := range list {
			*(*int8)(unsafe.Add(to, k)) = int8(v)
		}
	case 1:
		for k, v := range list {
			binary.NativeEndian.PutUint16((*[2]byte)(unsafe.Add(to, 2*k))[:], uint16(v))
		}
	case 2:
		for k, v := range list {
			binary.NativeEndian.PutUint32((*[4]byte)(unsafe.Add(to, 4*k))[:], uint32(v))
		}
	default:
		copy(dst[start:], bytesOf(list))
	}
	return dst
}

func bytesOf(list []int64) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(list))), 8*len(list))
}

// packedCount reads the head of the packed list at position i. n is 0 if the list is invalid. Otherwise
// src has n<<shift bytes from position first on.
func packedCount(src []byte, i int) (n int, shift byte, first int) {
	i += markerBytes
	if i >= len(src) || src[i] > 3 {
		return 0, 0, declined
	}
	shift = src[i]
	if n = shortCount(src, i+1); n > 0 && n<<shift <= len(src)-i-2 {
		return n, shift, i + 2
	}
	n, first = count(src, i+1, 1<<shift)
	return n, shift, first
}

// widen fills list from the elements at the start of src.
func widen(list []int64, src []byte, shift byte) {
	from := unsafe.Pointer(unsafe.SliceData(src[:len(list)<<(shift&3)]))
	switch shift {
	case 0:
		for k := range list {
			list[k] = int64(*(*int8)(unsafe.Add(from, k)))
		}
	case 1:
		for k := range list {
			list[k] = int64(int16(binary.NativeEndian.Uint16((*[2]byte)(unsafe.Add(from, 2*k))[:])))
		}
	case 2:
		for k := range list {
			list[k] = int64(int32(binary.NativeEndian.Uint32((*[4]byte)(unsafe.Add(from, 4*k))[:])))
		}
	default:
		copy(bytesOf(list), src)
	}
}

func (r *reader) readPackedLongs(i int, at *[]int64) int {
	n, shift, i := packedCount(r.src, i)
	if n == 0 {
		return declined
	}
	list := unsafe.Slice((*int64)(r.aligned(8*n)), n)
	*at = list
	widen(list, r.src[i:], shift)
	return i + n<<shift
}

const packedTimeBytes = markerBytes + 8 + 4 + 2

// inLocal is the offset of an opZonedTime in time.Local. Such a time is packed only in that zone and in UTC.
const inLocal = 1

// appendPackedTime packs only the times that RFC 3339 expresses exactly. It returns dst for the others.
func (s *step) appendPackedTime(dst []byte, t *time.Time) (_ []byte, ok bool) {
	const (
		day = 24 * 60 * 60
		// These are the starts of the years 0 and 10000.
		first, end = -62167219200, 253402300800
	)
	seconds := t.Unix()
	_, offset := t.Zone()
	if offset%60 != 0 || offset <= -day || offset >= day || seconds < first+day || seconds >= end-day {
		return dst, false
	}
	minutes := offset / 60
	if s.op == opZonedTime && t.Location() != time.UTC {
		if t.Location() != time.Local {
			return dst, false
		}
		minutes = inLocal
	}
	dst = binary.NativeEndian.AppendUint64(append(dst, markerStart, 0), uint64(seconds))
	dst = binary.NativeEndian.AppendUint32(dst, uint32(t.Nanosecond()))
	return binary.NativeEndian.AppendUint16(dst, uint16(minutes)), true
}

// readPackedTime chooses the location as time.Parse does.
func (s *step) readPackedTime(src []byte, i int, at *time.Time) int {
	if len(src)-i < packedTimeBytes {
		return declined
	}
	b := src[i+markerBytes : i+packedTimeBytes]
	t := time.Unix(int64(binary.NativeEndian.Uint64(b)), int64(binary.NativeEndian.Uint32(b[8:])))
	if offset := 60 * int(int16(binary.NativeEndian.Uint16(b[12:]))); offset == 0 {
		t = t.UTC()
	} else if _, local := t.Zone(); local != offset && s.op != opZonedTime {
		t = t.In(time.FixedZone("", offset))
	}
	*at = t
	return i + packedTimeBytes
}
