package hashmap

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// A lookup in a large map misses the CPU cache twice, in the index and in the entry, and only the user's
// function knows the next map key. That key is often a field of the record, though. If the current record
// contains the current map key, the same bytes of later records are taken as their map keys. A wrong guess
// only prefetches the wrong memory. Without this, "rate -job bigmap" of bench takes 1.8 times the CPU time.
const (
	// The cell of the index is prefetched cellLead records ahead, and the entry entryLead records ahead.
	cellLead, entryLead = 6, 3
	// searchedBytes bounds the part of a record in which the map key is searched.
	searchedBytes = 128
	// The maps of an arena with fewer bytes than MinPrefetched probably stay in the cache.
	MinPrefetched = 1 << 20
)

// PrefetchUpcoming prefetches for the lookups of later records. The current record looks up the key w.
func (t *Maps) PrefetchUpcoming(f *entry.Field, w uint64) {
	if !memory.CanPrefetch || t.cur.Upcoming == nil {
		return
	}
	first, size, entries := t.cur.Upcoming()
	if len(entries) <= cellLead {
		return
	}
	records := unsafe.Slice((*byte)(first), (cellLead+1)*size)
	for at := uintptr(0); at+8 <= min(size, searchedBytes); at += 8 {
		if binary.NativeEndian.Uint64(records[at:]) == w {
			memory.Prefetch([]uintptr{
				t.addressOf(f, entries[cellLead], binary.NativeEndian.Uint64(records[at+cellLead*size:]), false),
				t.addressOf(f, entries[entryLead], binary.NativeEndian.Uint64(records[at+entryLead*size:]), true),
			}, 16)
			return
		}
	}
}

// addressOf returns the address of the home cell of w in the map of the state entry p. If follow is true, it
// reads the index and returns the address of the probable entry instead. It returns p if there is none.
func (t *Maps) addressOf(f *entry.Field, p entry.Ptr, w uint64, follow bool) uintptr {
	s, a := (*Slot)(f.At(p)), t.cur.Arena
	if !f.Has(p) || !s.Paged() {
		return uintptr(unsafe.Pointer(p))
	}
	x, hash := indexOf(s, a), t.WordKey(w).hash
	c := x.home(hash)
	if !follow {
		return uintptr(unsafe.Pointer(&x.cells[c]))
	}
	for ; x.cells[c] != 0; c = x.next(c) {
		if x.mayHold(x.cells[c], hash) {
			return uintptr(t.inPages(s, base(s, a), a, x.position(x.cells[c])))
		}
	}
	return uintptr(unsafe.Pointer(p))
}

// Span returns the memory to prefetch, which is all of a small map. In a larger map, the needed cache lines
// depend on a map key that is not known yet, except for the header of the index.
func (t *Maps) Span(s *Slot, frozen bool) memory.Span {
	switch {
	case s.index == 0:
		return memory.Span{Block: s.entries, Len: t.tagBytes + int(s.Count)*t.Stride(s)}
	case frozen:
		return memory.Span{}
	default:
		return memory.Span{Block: s.index, Len: 1}
	}
}
