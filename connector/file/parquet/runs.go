package parquet

import (
	"encoding/binary"
	"math"
)

// runs decodes the RLE encoding, a mix of repeated and bit-packed runs of
// integers of up to 32 bits.
type runs struct {
	data  []byte // the runs that follow
	width int    // in bits

	left      int64  // integers in the current run
	repeated  int64  // its integer, if packed is nil
	packed    []byte // its bits
	bit       int64
	highFirst bool // the bit order of the deprecated BIT_PACKED encoding
}

// next returns an integer, or -1 if the data has ended or is invalid.
func (r *runs) next() int64 {
	for r.left == 0 {
		if !r.startRun() {
			return -1
		}
	}
	r.left--
	if r.packed == nil {
		return r.repeated
	}
	at := r.bit
	r.bit += int64(r.width)
	if !r.highFirst {
		return int64(unpack(r.packed, at, r.width))
	}
	v := int64(0)
	for ; at < r.bit; at++ {
		v = v<<1 | int64(r.packed[at/8]>>(7-at%8)&1)
	}
	return v
}

func (r *runs) startRun() bool {
	header, n := binary.Uvarint(r.data)
	if n <= 0 || header > math.MaxUint32 {
		return false
	}
	data, count := r.data[n:], int64(header>>1)
	if header&1 == 0 {
		size := (r.width + 7) / 8
		if size > len(data) {
			return false
		}
		r.left = count
		r.packed = nil
		r.repeated = int64(unpack(data, 0, 8*size))
		r.data = data[size:]
		return true
	}
	// Some writers leave out the padding of the last run.
	size := min(count*int64(r.width), int64(len(data)))
	r.left = 8 * count
	r.packed = data
	r.bit = 0
	r.data = data[size:]
	if r.width > 0 {
		r.left = 8 * size / int64(r.width)
	}
	return true
}

// unpack returns up to 64 bits of data, which must have them, lowest bit first.
func unpack(data []byte, bit int64, width int) uint64 {
	data, shift := data[bit>>3:], int(bit&7)
	var word uint64
	if len(data) >= 8 {
		word = binary.LittleEndian.Uint64(data)
	} else {
		for i, b := range data {
			word |= uint64(b) << (8 * i)
		}
	}
	word >>= shift
	if shift+width > 64 {
		word |= uint64(data[8]) << (64 - shift)
	}
	return word & (1<<width - 1)
}
