package recordlog

import (
	"fmt"
	"math"
	"math/bits"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// A Position identifies a record of a log: the number of its segment, and then its offset in words. Segments are
// numbered from 1 in the order of their creation.
type Position uint64

const (
	// OffsetBits is the number of bits of the offset in a Position.
	OffsetBits = 12
	wordBytes  = 8
	// A segment has from minSegment to maxSegment bytes, unless it holds one larger record. The arena adds a word.
	minSegment = 1 << 10
	maxSegment = wordBytes << OffsetBits
)

// Record is the header of a record. The encoded key and the encoded value follow it.
type Record struct {
	// Note belongs to the operator, which may change it. Snapshots do not read it.
	Note uint64
	// movedIn is 0, or the argument of MarkMoved.
	movedIn uint32
	// The other fields never change.
	Hash           uint32
	Time           int64
	keyLen, length uint32
}

const (
	headerBytes  = int(unsafe.Sizeof(Record{}))
	constantFrom = int(unsafe.Offsetof(Record{}.Hash))
)

func (r *Record) body() []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(r)), headerBytes+int(r.length))[headerBytes:]
}

// Key returns the encoded key.
func (r *Record) Key() []byte { return r.body()[:r.keyLen] }

// Value returns the encoded value.
func (r *Record) Value() []byte { return r.body()[r.keyLen:] }

// Size returns the bytes that the record takes in its segment.
func (r *Record) Size() int { return recordBytes(int(r.length)) }

// Next returns the position after that of a record in its segment.
func (r *Record) Next(p Position) Position { return p + Position(r.Size()/wordBytes) }

// MarkMoved leaves the record out of the snapshots whose Frozen.Number is at least number, which is not 0.
func (r *Record) MarkMoved(number uint32) { atomic.StoreUint32(&r.movedIn, number) }

// Moved reports whether MarkMoved was called.
func (r *Record) Moved() bool { return r.movedIn != 0 }

func recordBytes(length int) int { return (headerBytes + length + wordBytes - 1) &^ (wordBytes - 1) }

// Size returns the bytes that a record takes in a segment. It fails if the record is too large.
func Size(key, value []byte) (int, error) {
	const most = math.MaxInt32 - 2*headerBytes
	if len(key) > most-len(value) {
		return 0, fmt.Errorf("a record takes %d bytes and its key %d; the operator stores at most %d per record", len(value), len(key), most)
	}
	return recordBytes(len(key) + len(value)), nil
}

// Segment is an arena block with records. The zero value has none, and no room.
type Segment struct {
	// Start is the position of the first record, and Len the number of records.
	Start      Position
	Len        int
	base       unsafe.Pointer
	block      memory.Handle
	used, size int
}

// Memory is where the segments of a log are, and the state for which they count.
type Memory struct {
	Arena *memory.Arena
	State *entry.Field
}

// Bytes returns the size of the segments.
func (m Memory) Bytes() int { return m.State.Outside }

// NewSegment returns an empty segment with room for a record of a size. It is about as large as the log, up to a
// limit, so that an idle operator needs little memory.
func (m Memory) NewSegment(start Position, size int) Segment {
	size = max(size, min(max(1<<bits.Len(uint(m.Bytes())), minSegment), maxSegment)-wordBytes)
	block := m.Arena.Alloc(size)
	m.State.Outside += size
	return Segment{Start: start, base: m.Arena.At(block), block: block, size: size}
}

// Free frees a segment and makes it zero. Pending snapshots can still read it.
func (m Memory) Free(s *Segment) {
	m.Arena.Free(s.block)
	m.State.Outside -= s.size
	*s = Segment{}
}

// Fits reports whether the segment has room for a record of a size.
func (s *Segment) Fits(size int) bool { return s.used+size <= s.size }

// End returns a position after all records, and not after that of the next record of the log.
func (s *Segment) End() Position { return s.Start + Position(min(s.used, maxSegment)/wordBytes) }

// Add appends a record that fits.
func (s *Segment) Add(hash uint32, time int64, key, value []byte) (Position, *Record) {
	p := s.End()
	r := (*Record)(unsafe.Add(s.base, s.used))
	length := len(key) + len(value)
	*r = Record{Hash: hash, Time: time, keyLen: uint32(len(key)), length: uint32(length)}
	copy(r.body()[copy(r.body(), key):], value)
	s.used += recordBytes(length)
	s.Len++
	return p, r
}

// At returns the record at a position in the segment.
func (s *Segment) At(p Position) *Record {
	return (*Record)(unsafe.Add(s.base, p&(1<<OffsetBits-1)*wordBytes))
}

// Prefetch starts to load the records from a position on.
func (s *Segment) Prefetch(p Position) {
	const bytes = 1 << 10
	memory.Prefetch([]uintptr{uintptr(s.base) + uintptr(p-s.Start)*wordBytes}, bytes)
}

// Each calls fn with each record.
func (s *Segment) Each(v memory.View, fn func(Position, *Record)) {
	for offset := 0; offset < s.used; {
		v.Range(s.block, offset+constantFrom, offset+headerBytes) // With the tag invariants, this checks the access.
		r := (*Record)(unsafe.Add(s.base, offset))
		fn(s.Start+Position(offset/wordBytes), r)
		offset += r.Size()
	}
}
