package general

import (
	"fmt"
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// chain holds the records of a run, as items of a snapshot, in linked blocks. A block begins with the
// bytesRef of the block before it, and at least one whole item follows. The bytes are only appended to and
// never move, so a pending snapshot needs no copy.
type chain struct {
	// last is the newest block, and room is the number of its free bytes.
	last bytesRef
	room uint32
	// bytes is the size of all items.
	bytes uint32
}

const (
	linkSize = int(unsafe.Sizeof(bytesRef{}))
	// Blocks grow quickly up to steadyBlock bytes. A larger block adds 1/growthShare to its chain.
	steadyBlock = 4<<10 - 16
	growthShare = 8
	// maxRunBytes keeps the length of a run within a uint32, and within an int on any platform.
	maxRunBytes = math.MaxInt32 / 2
	// usualBlocks is the number of blocks that can be listed without an allocation.
	usualBlocks = 24
)

// extend adds n > 0 bytes, which the caller must fill with items. If tight is true, a short chain grows
// by half instead of tripling.
func (c *chain) extend(a *memory.Arena, n int, tight bool) ([]byte, error) {
	held := int(c.bytes)
	if n > maxRunBytes-held {
		return nil, fmt.Errorf("the records of one key and window exceed %d bytes; use the lsm backend, or start with --fresh and stream.Aggregate, shorter windows or more keys", maxRunBytes)
	}
	if n > int(c.room) {
		room := 2 * held
		if tight {
			room = (held/n/2 + 1) * n
		}
		h := a.Alloc(linkSize + max(n, min(room, steadyBlock), held/growthShare))
		*(*bytesRef)(a.At(h)) = c.last
		c.last, c.room = bytesRef{h, uint32(linkSize)}, uint32(a.Cap(h)-linkSize)
	}
	to := unsafe.Add(a.At(c.last.block), c.last.len)
	c.last.len = c.last.len + uint32(n)
	c.room = c.room - uint32(n)
	c.bytes = c.bytes + uint32(n)
	return unsafe.Slice((*byte)(to), n), nil
}

// blocks returns the blocks from the oldest to the newest, in room if they fit.
func (c *chain) blocks(v memory.View, room *[usualBlocks]bytesRef) []bytesRef {
	all := room[:0]
	for r := c.last; r.block != 0; r = *(*bytesRef)(unsafe.Pointer(&v.Bytes(r.block, linkSize)[0])) {
		v.PrefetchRange(r.block, 0, int(r.len))
		all = append(all, r)
	}
	slices.Reverse(all)
	return all
}

// items returns the items in a block of a chain.
func (r bytesRef) items(v memory.View) []byte { return v.Bytes(r.block, int(r.len))[linkSize:] }

func (c *chain) free(a *memory.Arena) {
	for h := c.last.block; h != 0; {
		before := (*bytesRef)(a.At(h)).block
		a.Free(h)
		h = before
	}
}
