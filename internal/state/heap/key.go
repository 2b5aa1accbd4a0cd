package heap

import (
	"hash/maphash"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// keyLayout is how an entry stores the encoding of its key.
type keyLayout uint8

const (
	// keyWord is a key of at most 8 bytes, padded with zeros to a word.
	keyWord keyLayout = iota
	// keyFixed is a key with a fixed size above 8 bytes.
	keyFixed
	// keyText is a variable-size key in a text slot.
	keyText
)

// A text slot holds the length and up to shortText bytes, or longText and a
// reference to an arena block.
const (
	textSlot  = 40
	shortText = textSlot - 1
	longText  = 0xFF
)

// longKey is a text slot whose bytes are stored in the arena.
type longKey struct {
	tag    byte
	block  memory.Handle
	length uint32
}

// KeyFormat returns the format of keys of type K in snapshots. It returns an error if K cannot be a
// key.
func KeyFormat[K comparable]() (codec.Format, error) {
	e, err := keygroup.NewEncoding[K]()
	if err != nil {
		return codec.Format{}, err
	}
	return e.Format(), nil
}

func keyLayoutOf(f codec.Format) (layout keyLayout, slot uintptr) {
	switch {
	case f.Size == 0:
		return keyText, textSlot
	case f.Size <= 8:
		return keyWord, 8
	}
	return keyFixed, uintptr(f.Size)
}

// encodedKeys is a batch of encoded keys. The keyLayout selects the field in use.
type encodedKeys struct {
	words []uint64
	texts []string
	// fixed holds the keys back to back.
	fixed []byte
}

// keyAt returns the address of an entry's key.
func keyAt(p entry.Ptr) unsafe.Pointer { return unsafe.Add(unsafe.Pointer(p), entry.HeaderSize) }

func word(p entry.Ptr) uint64 { return *(*uint64)(keyAt(p)) }

// is reports whether the entry holds the batch's key i.
func (c *core) is(p entry.Ptr, i int) bool {
	switch c.keyLayout {
	case keyWord:
		return word(p) == c.keys.words[i]
	case keyText:
		return c.isText(p, c.keys.texts[i])
	}
	n := c.keyBytes
	if n == 16 { // Pairs of numbers and UUIDs are compared without a call.
		return *(*[16]byte)(keyAt(p)) == [16]byte(c.keys.fixed[i*16:])
	}
	return unsafe.String((*byte)(keyAt(p)), n) == string(c.keys.fixed[i*n:(i+1)*n])
}

func (c *core) isText(p entry.Ptr, s string) bool {
	k := keyAt(p)
	if n := int(*(*byte)(k)); n <= shortText {
		return n == len(s) && unsafe.String((*byte)(unsafe.Add(k, 1)), n) == s
	}
	r := (*longKey)(k)
	return int(r.length) == len(s) && string(c.arena.Bytes(r.block, len(s))) == s
}

// storeKey puts the batch's key i into an entry whose bytes are zero.
func (c *core) storeKey(p entry.Ptr, i int) {
	k := keyAt(p)
	switch c.keyLayout {
	case keyWord:
		*(*uint64)(k) = c.keys.words[i]
	case keyFixed:
		copy(unsafe.Slice((*byte)(k), c.keyBytes), c.keys.fixed[i*c.keyBytes:])
	case keyText:
		s := c.keys.texts[i]
		if len(s) <= shortText {
			*(*byte)(k) = byte(len(s))
			copy(unsafe.Slice((*byte)(unsafe.Add(k, 1)), shortText), s)
			return
		}
		r := (*longKey)(k)
		length := c.arena.Length32("a key", len(s))
		*r = longKey{longText, c.arena.Alloc(len(s)), length}
		copy(c.arena.Bytes(r.block, len(s)), s)
	}
}

// releaseKey frees the arena block of the entry's key, if it has one.
func (c *core) releaseKey(p entry.Ptr) {
	if c.keyLayout == keyText {
		if r := (*longKey)(keyAt(p)); r.tag == longText {
			c.arena.Free(r.block)
		}
	}
}

// encodedKey returns the encoding of the entry's key without copying it.
func (c *core) encodedKey(p entry.Ptr, v memory.View) []byte {
	k := keyAt(p)
	if c.keyLayout != keyText {
		return unsafe.Slice((*byte)(k), c.keyBytes)
	}
	if n := *(*byte)(k); n <= shortText {
		return unsafe.Slice((*byte)(unsafe.Add(k, 1)), int(n))
	}
	r := (*longKey)(k)
	return v.Bytes(r.block, int(r.length))
}

// keyText returns a copy of the current key, which is a string. Short keys share an allocation, because
// every timer needs its key. textBlock bounds the memory that a retained key keeps alive.
func (c *core) keyText() string {
	const textBlock = 256
	key := c.encodedKey(c.cur.P, c.arena.View())
	if len(key) == 0 || len(key) > shortText {
		return string(key)
	}
	if len(key) > cap(c.texts)-len(c.texts) {
		c.texts = make([]byte, 0, textBlock)
	}
	c.texts = append(c.texts, key...)
	return unsafe.String(&c.texts[len(c.texts)-len(key)], len(key))
}

// secondary is the hash that gives the entry's secondary home.
func (c *core) secondary(p entry.Ptr) uint32 {
	return uint32(maphash.Bytes(c.seed, c.encodedKey(p, c.arena.View())))
}

// secondaryOf is secondary for the batch's key i.
func (c *core) secondaryOf(i int) uint32 {
	switch c.keyLayout {
	case keyWord:
		return uint32(maphash.Bytes(c.seed, unsafe.Slice((*byte)(unsafe.Pointer(&c.keys.words[i])), c.keyBytes)))
	case keyText:
		return uint32(maphash.String(c.seed, c.keys.texts[i]))
	}
	return uint32(maphash.Bytes(c.seed, c.keys.fixed[i*c.keyBytes:(i+1)*c.keyBytes]))
}

// encode encodes a batch of keys. Keys whose bytes in memory equal their encoding are not copied.
func (s *Store[K]) encode(keys []K) {
	n, p := len(keys), unsafe.Pointer(unsafe.SliceData(keys))
	switch {
	case s.text:
		s.core.keys.texts = unsafe.Slice((*string)(p), n)
	case s.core.keyLayout == keyText:
		s.encodeText(keys)
	case s.core.keyLayout == keyFixed && s.inMemory:
		s.core.keys.fixed = unsafe.Slice((*byte)(p), n*s.core.keyBytes)
	case s.core.keyLayout == keyFixed:
		s.scratch = s.scratch[:0]
		for _, k := range keys {
			s.scratch = s.encoding.Append(s.scratch, k)
		}
		s.core.keys.fixed = s.scratch
	case s.inMemory && s.core.keyBytes == 8:
		s.core.keys.words = unsafe.Slice((*uint64)(p), n)
	default:
		s.encodeWords(keys)
	}
}

func (s *Store[K]) encodeWords(keys []K) {
	s.wide = resize(s.wide, len(keys))
	clear(s.wide)
	for i, k := range keys {
		s.encoding.Append(unsafe.Slice((*byte)(unsafe.Pointer(&s.wide[i])), 8)[:0], k)
	}
	s.core.keys.words = s.wide
}

// encodeText encodes structs that hold strings.
func (s *Store[K]) encodeText(keys []K) {
	s.scratch, s.ends = s.scratch[:0], resize(s.ends, len(keys))
	for i, k := range keys {
		s.scratch = s.encoding.Append(s.scratch, k)
		s.ends[i] = len(s.scratch)
	}
	s.views = resize(s.views, len(keys))
	from := 0
	for i, to := range s.ends {
		s.views[i] = unsafe.String(unsafe.SliceData(s.scratch[from:]), to-from)
		from = to
	}
	s.core.keys.texts = s.views
}

// resize returns a slice of length n, s itself if it is large enough. The
// contents are undefined.
func resize[T any](s []T, n int) []T {
	if cap(s) >= n {
		return s[:n]
	}
	return make([]T, n, max(n, 2*cap(s)))
}
