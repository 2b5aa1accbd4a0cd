package localdisk

import (
	"encoding/binary"
	"io"
	"math/bits"
	"math/rand/v2"
)

// Mask is a random number for each file, with which every 8 bytes on the disk are XORed. A read of one block of 4 KiB
// cannot check the sum of a table of 16 MiB, and Pebble's checksum of the block would accept a block of any other
// table. With the wrong mask, such a block fails that checksum. The zero Mask changes nothing.
type Mask uint64

// NewMask returns the mask for a new file.
func NewMask() Mask { return Mask(rand.Uint64()) }

// Apply masks or unmasks p, which is at offset off of the file.
func (m Mask) Apply(p []byte, off int64) {
	word := bits.RotateLeft64(uint64(m), -8*int(off%8))
	xor := func(b []byte) { binary.LittleEndian.PutUint64(b, binary.LittleEndian.Uint64(b)^word) }
	for ; len(p) >= 32; p = p[32:] {
		xor(p[0:8])
		xor(p[8:16])
		xor(p[16:24])
		xor(p[24:32])
	}
	for i := range p {
		p[i] ^= byte(word >> (8 * (i % 8)))
	}
}

// Reader returns a reader of the content of a masked file.
func (m Mask) Reader(file io.ReaderAt) io.ReaderAt { return maskedReader{file, m} }

type maskedReader struct {
	file io.ReaderAt
	mask Mask
}

func (r maskedReader) ReadAt(p []byte, off int64) (int, error) {
	n, err := r.file.ReadAt(p, off)
	r.mask.Apply(p[:n], off)
	return n, err
}
