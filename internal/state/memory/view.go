package memory

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

// View is a read-only, point-in-time view of an arena's blocks.
type View struct {
	shadow invariants.Value[*shadow]
	chunks []unsafe.Pointer
	seq    uint32
}

// Freeze starts a snapshot: until Thaw the blocks that exist now can be read
// through the view from any one goroutine. It copies nothing. It panics if an
// allocation has failed, even if that panic was recovered from: what was being
// written then is incomplete.
func (a *Arena) Freeze() View {
	if a.failed != nil {
		panic(a.failed)
	}
	v := View{a.shadow, a.chunks, a.epoch}
	if invariants.Enabled {
		a.noteFreeze(v.seq)
	}
	a.pending = append(a.pending, a.epoch)
	a.newest = a.epoch
	a.epoch++
	return v
}

// Thaw ends the snapshot v, on the owner's goroutine. Snapshots may end in any
// order.
func (a *Arena) Thaw(v View) {
	i := slices.Index(a.pending, v.seq)
	if i < 0 {
		panic("memory: Thaw of a view that is not frozen")
	}
	if invariants.Enabled {
		a.shadow.Get().change(func(s *shadow) { delete(s.images, v.seq) })
	}
	a.pending = slices.Delete(a.pending, i, i+1)
	a.newest = 0
	if n := len(a.pending); n > 0 {
		a.newest = a.pending[n-1]
	}
	// Any deferred block may have waited for this snapshot alone. Later calls of reclaim find out.
	a.scan = len(a.deferred)
}

// reclaimFor reclaims deferred blocks only when a size class is empty, so that they are reused
// while they are in the CPU cache. It searches longer for a larger block, so the arena grows by at
// most one byte per deferred block of another class that it checked.
func (a *Arena) reclaimFor(class int, units uint32) {
	for ; a.scan > 0 && a.free[class] == 0 && units > 0; units-- {
		a.reclaim()
	}
}

// reclaim checks a few deferred blocks and frees those that no pending snapshot reads.
func (a *Arena) reclaim() {
	const few = 16
	// This is a separate loop so that the cache misses overlap.
	for _, d := range a.deferred[max(a.scan-few, 0):a.scan] {
		a.withheld -= uint64(a.header(d.h).units)
	}
	for range min(few, a.scan) {
		a.scan--
		d := a.deferred[a.scan]
		if a.anyPending(d.from, d.to) {
			a.withheld += uint64(a.header(d.h).units)
			continue
		}
		a.push(d.h)
		// The last element needs no check: it has had one, or was deferred after the last Thaw.
		last := len(a.deferred) - 1
		a.deferred[a.scan] = a.deferred[last]
		a.deferred = a.deferred[:last]
	}
}

// anyPending reports whether any of the snapshots from..to is pending.
func (a *Arena) anyPending(from, to uint32) bool {
	for _, s := range a.pending {
		if from <= s && s <= to {
			return true
		}
	}
	return false
}

// View returns a view of the current blocks without freezing them. Only the owner may call it. Any goroutine
// may then read one of these blocks through the view, as long as the owner neither changes nor frees that block.
func (a *Arena) View() View {
	if invariants.Enabled {
		return View{shadow: a.shadow, chunks: a.chunks}
	}
	return View{chunks: a.chunks}
}

// Bytes returns the first n bytes of the block, which must not be changed. n must not exceed the
// bytes that were in use when the view was taken.
func (v View) Bytes(h Handle, n int) []byte {
	if invariants.Enabled {
		v.checkRead(h, 0, n)
	}
	p := unsafe.Add(v.chunks[h>>chunkShift], uintptr(h&(chunkUnits-1))*unit+headerBytes)
	return unsafe.Slice((*byte)(p), n)
}

// Range is like Bytes(h, to)[from:], for a block whose earlier bytes the owner changes in place.
func (v View) Range(h Handle, from, to int) []byte {
	if invariants.Enabled {
		v.checkRead(h, from, to)
	}
	return unsafe.Slice((*byte)(v.data(h)), to)[from:]
}

func (v View) data(h Handle) unsafe.Pointer {
	return unsafe.Add(v.chunks[h>>chunkShift], uintptr(h&(chunkUnits-1))*unit+headerBytes)
}

// Touch prefetches blocks: it loads the first, middle and last of the first n bytes of each block
// and returns their sum. The loop does nothing else, so the processor overlaps the cache misses.
func (v View) Touch(blocks []Handle, n uintptr) (sum byte) {
	middle, last := n/2, n-1
	for _, h := range blocks {
		if invariants.Enabled {
			v.checkRead(h, 0, int(n))
		}
		p := unsafe.Add(v.chunks[h>>chunkShift], uintptr(h&(chunkUnits-1))*unit+headerBytes)
		sum += *(*byte)(p) + *(*byte)(unsafe.Add(p, middle)) + *(*byte)(unsafe.Add(p, last))
	}
	return sum
}

// Frozen reports whether the view belongs to a snapshot. Such a view must not read bytes that the
// arena's owner changes in place.
func (v View) Frozen() bool { return v.seq != 0 }

// Span is the first Len bytes of a block. It is empty if Len is 0.
type Span struct {
	Len   int
	Block Handle
	// Room is 0 if all bytes are needed. Otherwise only the first and the last byte are, and about that many bytes will be
	// appended.
	Room uint16
	// Skip is the number of bytes at the start that a snapshot must not read.
	Skip uint8
}

// maxTouched is the number of bytes at the start of a span that are prefetched.
const maxTouched = 512

// PrefetchSpan starts to load what TouchSpans loads of a span, and does not wait for it.
func (a *Arena) PrefetchSpan(s Span) {
	if s.Len == 0 {
		return
	}
	first := uintptr(unsafe.Pointer(a.header(s.Block)))
	switch end := first + headerBytes + uintptr(s.Len); {
	case s.Room == 0:
		Prefetch([]uintptr{first}, headerBytes+uintptr(min(s.Len, maxTouched)))
	case s.Room == 1:
		Prefetch([]uintptr{first, end}, 1)
	default:
		Prefetch([]uintptr{first}, 1)
		Prefetch([]uintptr{end}, uintptr(min(s.Room, maxTouched)))
	}
}

// PrefetchRange starts to load n > 0 bytes of a block from an offset on. They may exceed the block.
func (v View) PrefetchRange(h Handle, offset, n int) {
	Prefetch([]uintptr{uintptr(v.data(h)) + uintptr(offset)}, uintptr(min(n, maxTouched)))
}

// TouchSpans prefetches spans and returns the sum of the bytes that it loads. The first cache line
// of a span also holds the block's header. Of a long span it loads only the start; the processor
// prefetches the rest by itself while it is read in order.
//
// The addresses are collected first, so that the loop of loads does nothing else and the most cache
// misses overlap.
func (v View) TouchSpans(spans []Span) (sum byte) {
	const line, most = 64, maxTouched
	var room [256]*byte
	for len(spans) > 0 {
		lines := room[:0]
		for ; len(spans) > 0 && len(lines)+most/line < len(room); spans = spans[1:] {
			s := spans[0]
			if s.Len <= int(s.Skip) {
				continue
			}
			n, step := min(s.Len, most), line
			if s.Room > 0 {
				n, step = s.Len, s.Len
			}
			if invariants.Enabled { // The owner may change the bytes between those that are loaded.
				for at := int(s.Skip); at < n; at += step {
					v.checkRead(s.Block, at, at+1)
				}
				v.checkRead(s.Block, n-1, n)
			}
			b := unsafe.Slice((*byte)(v.data(s.Block)), n)
			for at := int(s.Skip); at < n; at += step {
				lines = append(lines, &b[at])
			}
			lines = append(lines, &b[n-1])
		}
		for _, p := range lines {
			sum += *p
		}
	}
	return sum
}
