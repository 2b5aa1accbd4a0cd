package memory

import (
	"bytes"
	"fmt"
	"sync"
	"unsafe"
)

const (
	// poison fills memory whose content is undefined. As a handle, a length or a count, it is far
	// out of range.
	poison = 0xdb
	// linkBytes is the size of each link at the start of a block in a free list.
	linkBytes = 4
)

// shadow is a second record of an arena's blocks, against which a build with the tag invariants
// checks every access. It is in the Go heap, where a stray write to state memory cannot reach it.
type shadow struct {
	// mu orders the owner's changes and the reads of frozen views. The owner reads without it.
	mu sync.RWMutex
	// blocks has the allocated blocks and the deferred blocks.
	blocks map[Handle]shadowBlock
	// images has a copy of all runs for each pending snapshot.
	images map[uint32][][]byte
	// links has the links of the free blocks. Only the owner uses it.
	links map[Handle]links
}

type shadowBlock struct {
	header
	// freed is the epoch in which the block was freed, or 0.
	freed uint32
}

func (p header) capacity() int { return int(p.units)*unit - headerBytes }

func newShadow() *shadow {
	return &shadow{blocks: map[Handle]shadowBlock{}, images: map[uint32][][]byte{}, links: map[Handle]links{}}
}

func violation(format string, args ...any) error {
	return fmt.Errorf("memory: invariant violated: "+format, args...)
}

func fillWithPoison(b []byte) {
	b[0] = poison
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}

// change runs f while no view reads the shadow.
func (s *shadow) change(f func(*shadow)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s)
}

// content returns all bytes of a block, which may be free.
func (a *Arena) content(h Handle) []byte {
	return unsafe.Slice((*byte)(a.data(h)), a.header(h).capacity())
}

// noteAlloc records a new block and poisons it, so that no caller can rely on zeros.
func (a *Arena) noteAlloc(h Handle) {
	fillWithPoison(a.content(h))
	a.shadow.Get().change(func(s *shadow) { s.blocks[h] = shadowBlock{header: *a.header(h)} })
}

// noteFree ends the owner's access to a block. Pending snapshots may still read the block.
func (a *Arena) noteFree(h Handle) {
	a.checkAccess("Free", h, 0)
	a.shadow.Get().change(func(s *shadow) { s.blocks[h] = shadowBlock{*a.header(h), a.epoch} })
}

// forget ends all access to a block and poisons it.
func (a *Arena) forget(h Handle) {
	a.shadow.Get().change(func(s *shadow) { delete(s.blocks, h) })
	fillWithPoison(a.content(h))
}

// noteLinks records the links of two free blocks, so that checkUntouched detects a write to them.
// Either handle may be 0.
func (a *Arena) noteLinks(first, second Handle) {
	for _, h := range [...]Handle{first, second} {
		if h != 0 {
			a.shadow.Get().links[h] = *a.links(h)
		}
	}
}

// checkUntouched fails if a block has changed since it entered the free list of the class.
func (a *Arena) checkUntouched(h Handle, class int) {
	if got, _ := sizeClass(a.header(h).units); got != class {
		a.Fail(violation("the header of the free block %d was overwritten", h))
	}
	rest := a.content(h)[2*linkBytes:]
	if *a.links(h) != a.shadow.Get().links[h] || bytes.Count(rest, []byte{poison}) != len(rest) {
		a.Fail(violation("block %d was written after Free", h))
	}
}

// checkAccess fails unless the owner may use the first n bytes of the block.
func (a *Arena) checkAccess(op string, h Handle, n int) {
	switch b, ok := a.shadow.Get().blocks[h]; {
	case !ok || b.freed != 0:
		a.Fail(violation("%s of block %d, which is not allocated", op, h))
	case b.header != *a.header(h):
		a.Fail(violation("the header of block %d was overwritten", h))
	case n < 0 || n > b.capacity():
		a.Fail(violation("%s of %d bytes of block %d, which has %d bytes", op, n, h, b.capacity()))
	}
}

// noteFreeze copies the content that the snapshot seq must see.
func (a *Arena) noteFreeze(seq uint32) {
	image := make([][]byte, len(a.runs))
	for i, r := range a.runs {
		image[i] = bytes.Clone(r)
	}
	a.shadow.Get().change(func(s *shadow) { s.images[seq] = image })
}

// checkRead panics unless the view may read the bytes from..to of the block. It cannot call Fail,
// because it may run on another goroutine than the owner.
func (v View) checkRead(h Handle, from, to int) {
	s := v.shadow.Get()
	s.mu.RLock()
	b, ok := s.blocks[h]
	image, pending := s.images[v.seq]
	s.mu.RUnlock()
	if v.Frozen() {
		freedBefore := b.freed != 0 && b.freed <= v.seq
		ok = ok && b.epoch <= v.seq && !freedBefore
	} else {
		ok = ok && b.freed == 0
	}
	switch {
	case v.Frozen() && !pending:
		panic(violation("read of block %d through a snapshot that has ended", h))
	case !ok:
		panic(violation("read of block %d, which is not in the view", h))
	case to < 0 || to > b.capacity():
		panic(violation("read of %d bytes of block %d, which has %d bytes", to, h, b.capacity()))
	case v.Frozen() && !bytes.Equal(unsafe.Slice((*byte)(v.data(h)), to)[from:], image[h>>chunkShift][int(h%chunkUnits)*unit+headerBytes:][from:to]):
		panic(violation("bytes %d to %d of block %d changed under a snapshot", from, to, h))
	}
}

// checkInUse panics unless the whole run is allocated.
func (r *region) checkInUse(f run) {
	ok := f.off%align == 0 && f.n%align == 0 && f.off+f.n <= r.bump
	for _, free := range r.free {
		overlaps := f.off < free.off+free.n && free.off < f.off+f.n
		ok = ok && !overlaps
	}
	if !ok {
		panic(violation("Free of a run of %d bytes, which is not allocated", f.n))
	}
}
