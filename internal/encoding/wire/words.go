package wire

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unsafe"
)

// The 64-bit numbers of a column mostly differ only in their low bytes, and the host's cost depends on
// the number of bytes. A column of such words is therefore its first word, a width from 1 to 8, and that
// many low bytes of each word.
const (
	wordSize = 8
	// minWords is the length from which a column saves more than its first word and its width take.
	minWords = 16
	// maxWordsPerValue bounds the passes over a column.
	maxWordsPerValue = 32
)

// inWords reports whether a long column of a plain type travels word by word.
func (p *plan) inWords() bool {
	return !p.bools && p.size <= maxWordsPerValue*wordSize && p.typ.Align() == wordSize
}

func (e *encoder) words(p unsafe.Pointer, n int, stride uintptr) {
	first, differing := *(*uint64)(p), uint64(1)
	for i := range n {
		differing |= *(*uint64)(at(p, i, stride)) ^ first
	}
	width := (bits.Len64(differing) + 7) / 8
	buf := append(binary.LittleEndian.AppendUint64(e.buf, first), byte(width))
	// Each word is stored whole, and the next word overwrites its high bytes.
	e.buf = slices.Grow(buf, n*width+wordSize)[:len(buf)+n*width]
	out := unsafe.Pointer(&e.buf[len(buf)])
	for i := range n {
		binary.LittleEndian.PutUint64((*[wordSize]byte)(at(out, i, uintptr(width)))[:], *(*uint64)(at(p, i, stride)))
	}
}

func (d *decoder) words(p unsafe.Pointer, n int, stride uintptr) {
	head := d.take(wordSize + 1)
	width := uintptr(head[wordSize])
	if width < 1 || width > wordSize {
		malformed("invalid width of numbers")
	}
	from := d.at
	d.take(uint64(n) * uint64(width))
	// Each load ends with the bytes of its word, so the first loads begin in head.
	in, shift := unsafe.Pointer(&d.src[from+int(width)-wordSize]), 8*(wordSize-width)&63
	high := binary.LittleEndian.Uint64(head) &^ (^uint64(0) >> shift)
	for i := range n {
		*(*uint64)(at(p, i, stride)) = high | binary.LittleEndian.Uint64((*[wordSize]byte)(at(in, i, width))[:])>>shift
	}
}
