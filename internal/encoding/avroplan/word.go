package avroplan

import (
	"encoding/binary"
	"math/bits"
)

// This file converts numbers without a loop, because the CPU cannot predict the length of a price or a key. A number
// has seven bits in each byte, and the eighth is set in all bytes but the last. The functions that append may also write
// to the spare capacity after the number.

// moreBits has the eighth bit of each byte of a word.
const moreBits = 0x8080808080808080

func zigzag(v int64) uint64 { return uint64(v<<1 ^ v>>63) }

func unzigzag(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }

// appendShort appends a number below 2^14.
func appendShort(dst []byte, u uint64) []byte {
	more := (u + 1<<14 - 1<<7) >> 14
	return append(dst, byte(u&0x7f|more<<7), byte(u>>7))[:len(dst)+1+int(more)]
}

// fitsWord reports whether a number takes at most a word, and dst has room for a word.
func fitsWord(dst []byte, u uint64) bool { return u < 1<<56 && cap(dst)-len(dst) >= 8 }

// appendWord appends a number for which fitsWord is true.
func appendWord(dst []byte, u uint64) []byte {
	// Each step divides the groups of bits in two.
	u += u &^ 0x0fffffff * 15
	u += u & 0x0fffc0000fffc000 * 3
	u += u & 0x3f803f803f803f80
	last := (bits.Len64(u|1) - 1) &^ 7 // the first bit of the last byte
	binary.LittleEndian.PutUint64(dst[len(dst):len(dst)+8], u|moreBits&(1<<(last&63)-1))
	return dst[:len(dst)+last>>3+1]
}

// wordAt returns the eight bytes at position i. If there are fewer, it returns a word in which no number ends.
func wordAt(src []byte, i int) uint64 {
	if len(src)-i < 8 {
		return moreBits
	}
	return binary.LittleEndian.Uint64(src[i:])
}

// firstOfWord returns the first number of a word, which must end in it, and the number of its bytes.
func firstOfWord(w uint64) (u uint64, n int) {
	ends := ^w & moreBits
	u = w & (ends ^ (ends - 1))
	// Each step joins two groups of bits.
	u = u&0x007f007f007f007f | u>>1&0x3f803f803f803f80
	u = u&0x00003fff00003fff | u>>2&0x0fffc0000fffc000
	u = u&0x0fffffff | u>>32<<28
	return u, bits.TrailingZeros64(ends)>>3 + 1
}
