package timeline

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// The encoded records of a key are appended to segments, in the order of their arrival. A segment is
// a block that starts with the number of its records that have not been removed, and is freed with
// the last of them. A block for each record would cost a cache miss to allocate and another to free.
//
// Snapshots never read that number, or the bytes after those that were in use at their barrier, so
// both are written in place.

const (
	segmentHead = 4
	// maxSegment bounds the bytes of a segment with several records, and so the memory that one
	// record can keep in use.
	maxSegment = 4<<10 - 8
	// alone marks the extent of a record that is too large to share a segment.
	alone = 1 << 31
)

// location is where a record is stored.
type location struct {
	block memory.Handle
	// extent is the offset in the block times 2^16 plus the size, or alone plus the size.
	extent uint32
}

func (at location) bounds() (start, end int) {
	if at.extent >= alone {
		return segmentHead, segmentHead + int(at.extent-alone)
	}
	start = int(at.extent >> 16)
	return start, start + int(uint16(at.extent))
}

func (at location) bytes(a *memory.Arena) []byte {
	start, end := at.bounds()
	return unsafe.Slice((*byte)(a.At(at.block)), end)[start:]
}

func (at location) frozen(v memory.View) []byte {
	start, end := at.bounds()
	return v.Range(at.block, start, end)
}

func liveRecords(a *memory.Arena, segment memory.Handle) *uint32 { return (*uint32)(a.At(segment)) }

// tail is the segment to which a key appends, if block is not 0. Its number of records is kept here
// until the next segment begins.
type tail struct {
	block      memory.Handle
	live       uint32
	used, size uint16
}

// store copies a record into a segment. held is the number of records that the key has, which
// sizes a new segment, so a key with one record wastes nothing.
func (t *tail) store(a *memory.Arena, record []byte, held uint32) (at location) {
	if size := segmentHead + len(record); size > maxSegment/2 {
		at = location{a.Alloc(size), alone + uint32(len(record))}
		*liveRecords(a, at.block) = 1
	} else {
		if t.block == 0 || int(t.used)+len(record) > int(t.size) {
			t.renew(a, min(segmentHead+len(record)*max(1, 2*int(min(held, maxSegment))), maxSegment))
		}
		at = location{t.block, uint32(t.used)<<16 | uint32(len(record))}
		t.used += uint16(len(record))
		t.live++
	}
	copy(at.bytes(a), record)
	return at
}

func (t *tail) renew(a *memory.Arena, size int) {
	if t.block != 0 {
		*liveRecords(a, t.block) = t.live
	}
	h := a.Alloc(size)
	*t = tail{block: h, used: segmentHead, size: uint16(a.Cap(h))}
}

// release frees the bytes of records that are being removed.
func (t *tail) release(a *memory.Arena, items []Item) {
	for len(items) > 0 {
		h, n := items[0].block, 1
		for n < len(items) && items[n].block == h {
			n++
		}
		items = items[n:]
		live := &t.live
		if h != t.block {
			live = liveRecords(a, h)
		}
		*live -= uint32(n)
		if *live > 0 {
			continue
		}
		a.Free(h)
		if h == t.block {
			t.block = 0
		}
	}
}
