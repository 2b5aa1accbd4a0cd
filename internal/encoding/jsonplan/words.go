package jsonplan

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// The functions of this file examine eight bytes of a string at once. A subtraction sets the high bit of each byte that
// is smaller than its operand. It also borrows from the next byte, so only the lowest marked byte has a meaning.

const (
	everyByte = 0x0101010101010101
	highBits  = 0x8080808080808080
)

// specialBytes sets the high bit of the lowest byte of w that is a quote, a backslash, a control character or not ASCII.
// Flipping bit 1 makes the quote follow the control characters. A byte that is not ASCII keeps its high bit in at least one term.
func specialBytes(w uint64) uint64 {
	return ((w ^ 2*everyByte - 0x21*everyByte) | (w ^ '\\'*everyByte - everyByte)) & highBits
}

// escapedBytes is like specialBytes, but also marks &, < and >. The last two differ only in bit 1.
func escapedBytes(w uint64) uint64 {
	return ((w ^ 2*everyByte - 0x21*everyByte) | (w ^ '\\'*everyByte - everyByte) |
		(w ^ '&'*everyByte - everyByte) | ((w | 2*everyByte) ^ '>'*everyByte - everyByte)) & highBits
}

// firstMarked returns the index of the lowest byte whose high bit is set.
func firstMarked(marks uint64) int { return bits.TrailingZeros64(marks) >> 3 }

// The loads and stores access the bytes at offset i from p. The caller checks the bounds.

func load64(p *byte, i int) uint64 {
	return binary.LittleEndian.Uint64((*[8]byte)(unsafe.Add(unsafe.Pointer(p), i))[:])
}

func load32(p *byte, i int) uint32 {
	return binary.LittleEndian.Uint32((*[4]byte)(unsafe.Add(unsafe.Pointer(p), i))[:])
}

func store64(p *byte, i int, w uint64) {
	binary.LittleEndian.PutUint64((*[8]byte)(unsafe.Add(unsafe.Pointer(p), i))[:], w)
}

func store32(p *byte, i int, w uint32) {
	binary.LittleEndian.PutUint32((*[4]byte)(unsafe.Add(unsafe.Pointer(p), i))[:], w)
}
