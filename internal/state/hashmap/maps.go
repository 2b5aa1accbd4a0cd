package hashmap

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Maps implements the hash maps of one map state. Each map is identified by its Slot. Call Init before any
// other method. Callers may change only the field Unswept.
type Maps struct {
	// KeyOffset and ValueOffset are offsets within an entry, and minStride is the least size of an entry.
	KeyOffset, ValueOffset, minStride uintptr
	// widthMask selects the bits of Slot.sweep that add to minStride. It is 0 unless the maps are compact.
	widthMask uint32
	// tagBytes is the number of hash bytes before the entries of a block.
	tagBytes int
	// Timed is true if each entry begins with the time of its last access.
	Timed bool
	// perPage is the number of entries of a page, and pageReciprocal saves the division by it.
	perPage        int
	pageReciprocal uint64
	// A key is stored as an 8-byte word if word is true. signed is Config.Signed.
	word, signed bool
	// KeyBytes is the encoded size of a key. It is 0 if keys are stored as a memory.ByteString.
	KeyBytes int
	// release frees the memory that an entry owns. It is nil if entries own none.
	release func(e unsafe.Pointer, a *memory.Arena)

	seed       maphash.Seed
	mul1, mul2 uint64
	// walks holds the iterations in progress and finished iterations for reuse.
	walks []*Walk
	// orders holds the key order of some maps, by the handle of their index.
	orders map[memory.Handle]*keyOrder
	order  keygroup.Order
	// words are scratch buffers for comparing keys of at most 8 bytes.
	words [2][8]byte
	cur   *entry.Cursor
	// removed is a scratch buffer for the key of a removed entry.
	removed []byte
	// Unswept counts the insertions and expiries that have not paid for a scan for expired entries yet.
	Unswept int
}

// small is how many entries a map without index holds.
const small = 16

// Slot is the part of a map that is stored in the key's entry. The zero value is an empty map.
type Slot struct {
	entries memory.Handle
	// Count is the number of entries.
	Count uint32
	index memory.Handle
	// sweep holds the position that the scan for expired entries has reached, and pagedBit. A compact map does
	// not expire, and holds the width of its values there.
	sweep uint32
}

// Writable reports whether the entries may be changed in place without a call of Maps.Own.
func (s *Slot) Writable(a *memory.Arena) bool { return !s.Paged() && a.Writable(s.entries) }

// Sweep returns the position that the scan for expired entries has reached.
func (s *Slot) Sweep() int { return int(s.sweep &^ pagedBit) }

// SetSweep sets the result of Sweep.
func (s *Slot) SetSweep(at int) { s.sweep = s.sweep&pagedBit | uint32(at) }

// Key is a lookup key: a hash with either a word or bytes.
type Key struct {
	hash  uint64
	word  uint64
	bytes []byte
}

// Config describes the entries of the maps.
type Config struct {
	Cursor *entry.Cursor
	// Timed reserves 8 bytes at the start of each entry for the time of its last access.
	Timed bool
	// KeySize is the encoded size of a key, or 0 if it varies. A key of 1 to 8 bytes is stored as a word.
	KeySize int
	// ValueSize is the size of a value's slot, a multiple of 8.
	ValueSize uintptr
	// Compact makes the maps smaller and their growth slower; see compact.go. Each value must be a memory.ByteString,
	// ValueSize must be memory.MinWidth, and Timed must be false.
	Compact bool
	// Order is the order of iteration. Signed is true if a key's word is its value as an int64.
	Order  keygroup.Order
	Signed bool
	// Release frees the memory that an entry owns. It is nil if entries own none.
	Release func(e unsafe.Pointer, a *memory.Arena)
}

// Init lays out the entries and chooses a random hash function.
func (t *Maps) Init(c Config) {
	*t = Maps{
		Timed: c.Timed, KeyBytes: c.KeySize, word: c.KeySize > 0 && c.KeySize <= 8, signed: c.Signed,
		release: c.Release, order: c.Order, cur: c.Cursor, seed: maphash.MakeSeed(),
	}
	if c.Timed {
		t.KeyOffset = 8
	}
	t.ValueOffset = t.KeyOffset + memory.ByteStringSize
	if c.KeySize > 0 {
		t.ValueOffset = t.KeyOffset + uintptr(c.KeySize+7)&^7
	}
	t.minStride = t.ValueOffset + c.ValueSize
	t.perPage = max(pageBytes/int(t.minStride), minPerPage)
	if c.Compact {
		t.widthMask, t.perPage = math.MaxUint8, compactPerPage
	} else {
		t.tagBytes = small
	}
	t.pageReciprocal = math.MaxUint64/uint64(t.perPage) + 1
	t.mul1 = maphash.Bytes(t.seed, []byte{1})
	t.mul2 = maphash.Bytes(t.seed, []byte{2}) | 1
}

// OwnsMemory reports whether entries may refer to blocks of their own.
func (t *Maps) OwnsMemory() bool { return t.release != nil }

// WordKey returns the lookup key for a key that is stored as a word.
func (t *Maps) WordKey(w uint64) Key {
	hi, lo := bits.Mul64(w^t.mul1, t.mul2)
	return Key{hash: hi ^ lo, word: w}
}

// BytesKey returns the lookup key for a key that is not stored as a word. It refers to b.
func (t *Maps) BytesKey(b []byte) Key {
	return Key{hash: maphash.Bytes(t.seed, b), bytes: b}
}

// keyOf reads the key of an entry.
func (t *Maps) keyOf(e unsafe.Pointer, a *memory.Arena) Key {
	at := unsafe.Add(e, t.KeyOffset)
	if t.word {
		return t.WordKey(*(*uint64)(at))
	}
	return t.BytesKey(t.KeyView(at, a))
}

// KeyView returns the bytes of the key at an address. The key must not be a word.
func (t *Maps) KeyView(at unsafe.Pointer, a *memory.Arena) []byte {
	if t.KeyBytes > 0 {
		return unsafe.Slice((*byte)(at), t.KeyBytes)
	}
	return memory.ByteStringAt(at).Bytes(a)
}

// encodedKey returns the encoded key of an entry, in w if it is a word.
func (t *Maps) encodedKey(e unsafe.Pointer, a *memory.Arena, w *[8]byte) []byte {
	at := unsafe.Add(e, t.KeyOffset)
	if t.word {
		binary.LittleEndian.PutUint64(w[:], *(*uint64)(at))
		return w[:t.KeyBytes]
	}
	return t.KeyView(at, a)
}

func (t *Maps) same(e unsafe.Pointer, a *memory.Arena, k Key) bool {
	at := unsafe.Add(e, t.KeyOffset)
	if t.word {
		return *(*uint64)(at) == k.word
	}
	return string(t.KeyView(at, a)) == string(k.bytes)
}

// entry returns the i-th entry of a block.
func (t *Maps) entry(s *Slot, base unsafe.Pointer, i int) unsafe.Pointer {
	return unsafe.Add(base, t.tagBytes+i*t.Stride(s))
}

// Stride returns the size of a map's entries.
func (t *Maps) Stride(s *Slot) int { return int(t.minStride) + int(s.sweep&t.widthMask) }

func base(s *Slot, a *memory.Arena) unsafe.Pointer { return a.At(s.entries) }

// At returns the i-th entry of a map.
func (t *Maps) At(s *Slot, a *memory.Arena, i int) unsafe.Pointer { return t.in(s, base(s, a), a, i) }

// in is At for a map whose base is b.
func (t *Maps) in(s *Slot, b unsafe.Pointer, a *memory.Arena, i int) unsafe.Pointer {
	if s.Paged() {
		return t.inPages(s, b, a, i)
	}
	return t.entry(s, b, i)
}

// Find returns the position of the key's entry and the entry, or -1.
func (t *Maps) Find(s *Slot, a *memory.Arena, k Key) (int, unsafe.Pointer) {
	if s.index != 0 {
		return t.findIndexed(s, a, k)
	}
	if t.compact() {
		return t.scan(s, a, k)
	}
	b := base(s, a)
	for half := 0; half < int(s.Count); half += 8 {
		hits := matches(*(*uint64)(unsafe.Add(b, half)), k.hash)
		for ; hits != 0; hits &= hits - 1 {
			i := half + bits.TrailingZeros64(hits)>>3
			if i >= int(s.Count) {
				break
			}
			if e := t.entry(s, b, i); t.same(e, a, k) {
				return i, e
			}
		}
	}
	return -1, nil
}

// FindWord is Find for a key that is a word.
func (t *Maps) FindWord(s *Slot, a *memory.Arena, w uint64) (int, unsafe.Pointer) {
	if s.index != 0 {
		return t.findIndexed(s, a, t.WordKey(w))
	}
	if t.compact() {
		return t.scan(s, a, Key{word: w})
	}
	hi, lo := bits.Mul64(w^t.mul1, t.mul2)
	b, n := base(s, a), int(s.Count)
	for half := 0; half < n; half += 8 {
		hits := matches(*(*uint64)(unsafe.Add(b, half)), hi^lo)
		for ; hits != 0; hits &= hits - 1 {
			i := half + bits.TrailingZeros64(hits)>>3
			if i >= n {
				break
			}
			if e := t.entry(s, b, i); *(*uint64)(unsafe.Add(e, t.KeyOffset)) == w {
				return i, e
			}
		}
	}
	return -1, nil
}

var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// matches returns a word with the top bit set in each byte of tags that equals the top byte of
// hash. It can report false positives.
func matches(tags, hash uint64) uint64 {
	const lows, tops = 0x0101010101010101, 0x8080808080808080
	if !littleEndian {
		tags = bits.ReverseBytes64(tags)
	}
	x := tags ^ (hash>>56)*lows
	return (x - lows) &^ x & tops
}

// AppendKey appends the key of an entry as an item.
func (t *Maps) AppendKey(dst []byte, e unsafe.Pointer, v memory.View) []byte {
	switch at := unsafe.Add(e, t.KeyOffset); {
	case t.word:
		return binary.LittleEndian.AppendUint64(dst, *(*uint64)(at))[:len(dst)+t.KeyBytes]
	case t.KeyBytes > 0:
		return append(dst, unsafe.Slice((*byte)(at), t.KeyBytes)...)
	default:
		return snapshot.AppendItem(dst, 0, memory.ByteStringAt(at).Frozen(v))
	}
}

func start(b []byte) unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b)) }
