package avroplan

import "unsafe"

const (
	// maxBlock bounds the memory that a retained part of a value keeps alive.
	maxBlock = 1024
	// maxShared is the size above which a part gets an allocation of its own.
	maxShared = maxBlock / 2
)

// arena provides the pointer-free memory of decoded values: the bytes of strings,
// and the elements and targets that have no pointers. Parts never overlap, and the
// memory is never reused.
type arena struct {
	block unsafe.Pointer
	// The free bytes of block are those from low to high. Aligned parts are taken from
	// the low end and bytes from the high end, so that no padding is needed between them.
	low, high int
	// expected is the size of the parts that are still to come. It only determines the
	// size of the next block, so a wrong value is harmless.
	expected int
}

func roundUp(n int) int { return (n + 7) &^ 7 }

// expect announces a part of n bytes.
func (a *arena) expect(n int) {
	if n <= maxShared {
		a.expected += n
	}
}

func words(n int) unsafe.Pointer {
	return unsafe.Pointer(unsafe.SliceData(make([]uint64, n/8)))
}

// reserve ensures that the block has n free bytes.
func (a *arena) reserve(n int) {
	if a.high-a.low < n {
		a.newBlock(n)
	}
	a.expected -= n
}

func (a *arena) newBlock(n int) {
	a.low, a.high = 0, roundUp(max(n, min(a.expected, maxBlock)))
	a.block = words(a.high)
}

// aligned returns n > 0 zero bytes that are aligned for any type.
func (a *arena) aligned(n int) unsafe.Pointer {
	if n = roundUp(n); n > maxShared {
		return words(n)
	}
	a.reserve(n)
	a.low += n
	return unsafe.Add(a.block, a.low-n)
}

// cloneWhole is clone for the encoding of a whole value. Few of those would fit into a block, and leave much of it unused.
func (a *arena) cloneWhole(b []byte) *byte {
	if len(b) > maxBlock/4 {
		return cloneAlone(b)
	}
	return a.clone(b)
}

func cloneAlone(b []byte) *byte {
	own := make([]byte, len(b))
	copy(own, b)
	return &own[0]
}

// clone returns the address of a copy of b, which is not empty.
func (a *arena) clone(b []byte) *byte {
	if len(b) > maxShared {
		return cloneAlone(b)
	}
	a.reserve(len(b))
	a.high -= len(b)
	own := (*byte)(unsafe.Add(a.block, a.high))
	copy(unsafe.Slice(own, len(b)), b)
	return own
}
