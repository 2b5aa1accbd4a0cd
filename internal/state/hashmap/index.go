package hashmap

import (
	"math"
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// index is a view of a map's index. A cell is 0, or holds these fields, from the lowest bit up: a position plus 1,
// bits of the hash, and the cell's distance from its home. With the distance, a removal need not read the entries of
// the following cells, each of which would miss the CPU cache.
type index struct {
	cells []uint32
	// mask selects the bits of the position.
	mask uint32
}

const (
	cellSize = 4
	// distanceShift is the lowest bit of the distance.
	distanceShift = 28
	belowDistance = 1<<distanceShift - 1
)

// indexOf returns the index of a map, which takes all of its block.
func indexOf(s *Slot, a *memory.Arena) index {
	n := uint32(min(uint64(a.Cap(s.index)/cellSize), math.MaxUint32))
	return index{unsafe.Slice((*uint32)(a.At(s.index)), n), math.MaxUint32 >> bits.LeadingZeros32(n)}
}

func (x index) next(c int) int {
	if c+1 == len(x.cells) {
		return 0
	}
	return c + 1
}

// distance returns the number of steps from one cell to another.
func (x index) distance(from, to int) int {
	if to < from {
		return to - from + len(x.cells)
	}
	return to - from
}

func (x index) home(hash uint64) int     { return int(hash >> 32 * uint64(len(x.cells)) >> 32) }
func (x index) position(cell uint32) int { return int(cell&x.mask) - 1 }

// mayHold reports whether a cell has the bits of a hash.
func (x index) mayHold(cell uint32, hash uint64) bool {
	return (cell^uint32(hash))&belowDistance <= x.mask
}

func (x index) setPosition(c, i int) { x.cells[c] = x.cells[c]&^x.mask | uint32(i+1) }

// far returns the stored distance that stands for all longer ones too. It is 0 if the positions need its bits.
func (x index) far() uint32 {
	if x.mask > belowDistance {
		return 0
	}
	return math.MaxUint32 >> distanceShift
}

func (x index) withDistance(cell uint32, distance int) uint32 {
	far := x.far()
	return cell&^(far<<distanceShift) | min(uint32(distance), far)<<distanceShift
}

// findIndexed is Find for a map with an index.
func (t *Maps) findIndexed(s *Slot, a *memory.Arena, k Key) (int, unsafe.Pointer) {
	x, b := indexOf(s, a), base(s, a)
	for c := x.home(k.hash); x.cells[c] != 0; c = x.next(c) {
		if x.mayHold(x.cells[c], k.hash) {
			i := x.position(x.cells[c])
			if e := t.in(s, b, a, i); t.same(e, a, k) {
				return i, e
			}
		}
	}
	return -1, nil
}

// cellOf returns the cell that holds position i, whose key has the hash.
func (x index) cellOf(i int, hash uint64) int {
	c := x.home(hash)
	for x.position(x.cells[c]) != i {
		c = x.next(c)
	}
	return c
}

func (x index) insert(i int, hash uint64) {
	c, distance := x.home(hash), 0
	for ; x.cells[c] != 0; distance++ {
		c = x.next(c)
	}
	x.cells[c] = x.withDistance(uint32(hash)&^x.mask|uint32(i+1), distance)
}

// remove empties cell c by backward-shift deletion, so that all other cells stay reachable.
func (x index) remove(c int, hashAt func(i int) uint64) {
	for n := x.next(c); x.cells[n] != 0; n = x.next(n) {
		cell := x.cells[n]
		distance := int(cell >> distanceShift & x.far())
		if distance == int(x.far()) {
			distance = x.distance(x.home(hashAt(x.position(cell))), n)
		}
		if gap := x.distance(c, n); distance >= gap {
			x.cells[c] = x.withDistance(cell, distance-gap)
			c = n
		}
	}
	x.cells[c] = 0
}
