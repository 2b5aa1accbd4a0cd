package heap

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// chunks allocates and recycles the chunks that slots consist of. A chunk holds chunkRefs
// references, and links gives its successor. Chunks are numbered from 1.
type chunks struct {
	// fail is memory.Arena.Fail.
	fail  func(error)
	pool  *memory.Pool
	bases []unsafe.Pointer
	links []uint32
	free  uint32
	slabs [][]byte
}

const (
	// noChunk ends a list of chunks. It is 0, so the zero value of a slot is empty.
	noChunk    = 0
	chunkRefs  = 64
	refBytes   = int(unsafe.Sizeof(ref{}))
	chunkBytes = chunkRefs * refBytes
	// slabChunks is the number of chunks allocated together, at first.
	slabChunks = 4
	// A wheel of up to keptSlabs slabs, or 124 KiB, does not shrink. keptRefs overdue references take as much.
	keptSlabs, keptRefs = 5, 8 << 10
)

// take returns an empty chunk that links to next.
func (c *chunks) take(next uint32) uint32 {
	if c.free == noChunk {
		c.extend()
	}
	k := c.free
	c.free = c.links[k]
	c.links[k] = next
	c.prefetch(c.free)
	return k
}

// release frees a chunk and returns its successor.
func (c *chunks) release(k uint32) uint32 {
	next := c.links[k]
	c.links[k] = c.free
	c.free = k
	return next
}

// prefetch starts to load a chunk, unless k is noChunk.
func (c *chunks) prefetch(k uint32) {
	if k != noChunk {
		memory.Prefetch([]uintptr{uintptr(c.bases[k])}, uintptr(chunkBytes))
	}
}

func (c *chunks) ref(k, i uint32) *ref {
	return (*ref)(unsafe.Add(c.bases[k], int(i)*refBytes))
}

func (c *chunks) extend() {
	if len(c.bases) == 0 {
		// The first index is that of noChunk, which has no memory.
		c.bases = append(c.bases, nil)
		c.links = append(c.links, noChunk)
	}
	// Slabs double up to 1 MiB, so a few timers take little memory, and many take few allocations.
	n := slabChunks << min(len(c.slabs), 8)
	slab, err := c.pool.Alloc(n * chunkBytes)
	if err != nil {
		c.fail(err)
	}
	c.slabs = append(c.slabs, slab)
	base := unsafe.Pointer(unsafe.SliceData(slab))
	for i := range n {
		c.bases = append(c.bases, unsafe.Add(base, i*chunkBytes))
		c.links = append(c.links, c.free)
		c.free = uint32(len(c.links) - 1)
	}
}

// shrink moves the chunks in use to the first slabs, and frees the other slabs. It reports whether there were any. heads
// must point to the first chunk of every list.
func (c *chunks) shrink(heads []*uint32) bool {
	used := 0
	for _, head := range heads {
		for k := *head; k != noChunk; k = c.links[k] {
			used++
		}
	}
	slabs, end := 0, 1 // The chunks from end on are given up.
	for ; slabs < len(c.slabs) && end <= used; slabs++ {
		end += len(c.slabs[slabs]) / chunkBytes
	}
	if slabs == len(c.slabs) {
		return false
	}
	// After this, take returns only chunks that stay. There are enough of them, so it allocates nothing.
	c.forgetFreeFrom(uint32(end))
	for _, link := range heads {
		for ; *link != noChunk; link = &c.links[*link] {
			if from := *link; int(from) >= end {
				*link = c.take(c.links[from])
				*(*[chunkRefs]ref)(c.bases[*link]) = *(*[chunkRefs]ref)(c.bases[from])
			}
		}
	}
	for _, slab := range c.slabs[slabs:] {
		c.pool.Free(slab)
	}
	c.slabs = slices.Clone(c.slabs[:slabs])
	c.bases = slices.Clone(c.bases[:end])
	c.links = slices.Clone(c.links[:end])
	return true
}

// forgetFreeFrom removes the chunks from end on from the free list.
func (c *chunks) forgetFreeFrom(end uint32) {
	for link := &c.free; *link != noChunk; {
		if *link >= end {
			*link = c.links[*link]
		} else {
			link = &c.links[*link]
		}
	}
}
