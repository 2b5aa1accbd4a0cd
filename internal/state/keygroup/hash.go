package keygroup

import (
	"encoding/binary"
	"math/bits"
	"reflect"
	"unsafe"

	"github.com/zeebo/xxh3"
)

// HashName names the hash of keys; every snapshot stores it. It is the low
// half of the unseeded XXH3-64 over the canonical encoding of the key.
const HashName = "xxh3-32/v1"

// hashMode selects how a Hasher reads a key.
type hashMode uint8

const (
	modeString hashMode = iota
	mode8
	mode4
	modeFloat64
	modeMemory // the key's memory is its encoding
	modeEncode
)

// Hasher hashes keys of type K. It is immutable and may be used from any
// goroutine.
type Hasher[K comparable] struct {
	plan *plan
	mode hashMode
}

// NewHasher returns the hasher of K. It fails for the same types as NewEncoding.
func NewHasher[K comparable]() (Hasher[K], error) {
	t := reflect.TypeFor[K]()
	p, err := newPlan(t)
	if err != nil {
		return Hasher[K]{}, err
	}
	return Hasher[K]{p, modeOf(p, t)}, nil
}

func modeOf(p *plan, t reflect.Type) hashMode {
	switch {
	case p.text:
		return modeString
	case t.Kind() == reflect.Float64:
		return modeFloat64
	case p.canonical && t.Size() == 8:
		return mode8
	case p.canonical && t.Size() == 4:
		return mode4
	case p.canonical:
		return modeMemory
	}
	return modeEncode
}

// Hash returns the hash of k.
func (h Hasher[K]) Hash(k K) uint32 {
	p := unsafe.Pointer(&k)
	switch h.mode {
	case modeString:
		return uint32(xxh3.HashString(*(*string)(p)))
	case mode8:
		return hash8(load8(p))
	case mode4:
		return hash4(load4(p))
	case modeFloat64:
		return hash8(canonical64(*(*float64)(p)))
	case modeMemory:
		return uint32(xxh3.Hash(unsafe.Slice((*byte)(p), unsafe.Sizeof(k))))
	}
	return h.encoded(p)
}

// HashAll writes the hash of each key to out, which is as long as keys.
func (h Hasher[K]) HashAll(keys []K, out []uint32) {
	if len(keys) == 0 {
		return
	}
	out = out[:len(keys)]
	p := unsafe.Pointer(unsafe.SliceData(keys))
	switch h.mode {
	case modeString:
		for i, s := range unsafe.Slice((*string)(p), len(keys)) {
			out[i] = uint32(xxh3.HashString(s))
		}
	case mode8:
		hashAll8(unsafe.Slice((*[8]byte)(p), len(keys)), out)
	case mode4:
		hashAll4(unsafe.Slice((*[4]byte)(p), len(keys)), out)
	case modeMemory:
		for i := range keys {
			out[i] = uint32(xxh3.Hash(unsafe.Slice((*byte)(unsafe.Pointer(&keys[i])), unsafe.Sizeof(keys[i]))))
		}
	default:
		for i := range keys {
			out[i] = h.Hash(keys[i])
		}
	}
}

// encoded hashes a key that must be encoded first; keys of up to 128 encoded
// bytes do not allocate.
func (h Hasher[K]) encoded(p unsafe.Pointer) uint32 {
	var buf [128]byte
	return uint32(xxh3.Hash(h.plan.append(buf[:0], p)))
}

func hashAll8(keys [][8]byte, out []uint32) {
	out = out[:len(keys)]
	for i := range keys {
		out[i] = hash8(binary.LittleEndian.Uint64(keys[i][:]))
	}
}

func hashAll4(keys [][4]byte, out []uint32) {
	out = out[:len(keys)]
	for i := range keys {
		out[i] = hash4(binary.LittleEndian.Uint32(keys[i][:]))
	}
}

// load8 and load4 read little-endian words of any alignment.
func load8(p unsafe.Pointer) uint64 { return binary.LittleEndian.Uint64((*[8]byte)(p)[:]) }
func load4(p unsafe.Pointer) uint32 { return binary.LittleEndian.Uint32((*[4]byte)(p)[:]) }

// The short form of XXH3-64, for inputs of 4 to 8 bytes, unseeded: flip is
// the xor of two words of its secret, prime its multiplier.
const (
	flip  uint64 = 0x1CAD21F72C81017C ^ 0xDB979083E96DD4DE
	prime uint64 = 0x9FB21C651E98DF25
)

// hash8 is the low half of XXH3-64 of v as 8 little-endian bytes.
func hash8(v uint64) uint32 {
	return uint32(shortMix(bits.RotateLeft64(v, 32)^flip, 8))
}

// hash4 is the low half of XXH3-64 of v as 4 little-endian bytes.
func hash4(v uint32) uint32 {
	return uint32(shortMix((uint64(v)|uint64(v)<<32)^flip, 4))
}

func shortMix(h, n uint64) uint64 {
	h ^= bits.RotateLeft64(h, 49) ^ bits.RotateLeft64(h, 24)
	h *= prime
	h ^= h>>35 + n
	h *= prime
	return h ^ h>>28
}

// HashEncoded returns the hash of a key, given its canonical encoding.
func HashEncoded(encoded []byte) uint32 { return uint32(xxh3.Hash(encoded)) }
