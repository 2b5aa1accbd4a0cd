package cell

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

// MapKey describes how the keys of a map are stored in its entries. Keys are canonically encoded.
// They are stored in a word if they fit, as plain bytes if their length is fixed, and as a
// memory.ByteString otherwise.
type MapKey[K comparable] struct {
	enc   keygroup.Encoding[K]
	codec *anycodec.Codec // overrides enc unless nil
	// Size is the encoded size, or 0 if it varies. word is true if it is 1 to 8 bytes.
	Size int
	word bool
	// native is true if a key's 8 bytes in memory are its encoding. text is true for string keys.
	native, text bool
	nilable      bool
	// copiesInput has the same meaning as in Representation.
	copiesInput bool
	// order is the order of the keys. signed is true for native int64 keys.
	order   keygroup.Order
	signed  bool
	Format  codec.Format
	scratch []byte
}

// NewMapKey chooses the encoding of keys. A non-nil c overrides the default.
func NewMapKey[K comparable](c *anycodec.Codec) (MapKey[K], error) {
	t, given := reflect.TypeFor[K](), c != nil
	if err := checkCodec(c, t); err != nil {
		return MapKey[K]{}, err
	}
	if !given && marshaler.ContainsEnum(t) {
		var err error
		if c, err = anycodec.TypeOf[K]().MapKey(); err != nil {
			return MapKey[K]{}, fmt.Errorf("map keys: %w", err)
		}
	}
	if c != nil {
		f := c.Format
		return MapKey[K]{codec: c, Size: f.Size, word: f.Size > 0 && f.Size <= 8, nilable: Nilable(t), copiesInput: given && alias.HasPointers(t), Format: f}, nil
	}
	enc, err := keygroup.NewEncoding[K]()
	if err != nil {
		return MapKey[K]{}, fmt.Errorf("map keys: %w, or give a KeyCodec", err)
	}
	f := enc.Format()
	k := MapKey[K]{enc: enc, order: keygroup.OrderOf[K](), Format: f, Size: f.Size, word: f.Size > 0 && f.Size <= 8}
	k.native = littleEndian && enc.InMemory() && f.Size == 8
	k.signed = k.native && f.ID == "int64"
	k.text = f.ID == "string"
	return k, nil
}

// key returns the lookup key for k. It is valid until the next call.
func (m *MapKey[K]) key(t *hashmap.Maps, k K) (hashmap.Key, error) {
	if m.native {
		return t.WordKey(*(*uint64)(unsafe.Pointer(&k))), nil
	}
	if m.text {
		s := *(*string)(unsafe.Pointer(&k))
		return t.BytesKey(unsafe.Slice(unsafe.StringData(s), len(s))), nil
	}
	return m.encoded(t, k)
}

func (m *MapKey[K]) encoded(t *hashmap.Maps, k K) (hashmap.Key, error) {
	b, err := m.Bytes(k)
	if err != nil {
		return hashmap.Key{}, err
	}
	return m.lookupKey(t, b), nil
}

// Bytes returns the canonical encoding of k. It is valid until the next call.
func (m *MapKey[K]) Bytes(k K) ([]byte, error) {
	b := m.scratch[:0]
	if m.codec == nil {
		b = m.enc.Append(b, k)
	} else {
		if m.nilable && IsNil(m.codec.Values, erased.RefTo(&k)) {
			return nil, ErrNil
		}
		var err error
		if b, err = m.codec.Append(b, erased.Borrow(erased.RefTo(&k))); err != nil {
			return nil, fmt.Errorf("state: encode a map key: %w", err)
		}
		if m.Size > 0 && len(b) != m.Size {
			return nil, fmt.Errorf("state: the codec of %s declares a size of %d bytes but wrote %d", m.codec.Values, m.Size, len(b))
		}
	}
	m.scratch = b
	return b, nil
}

// lookupKey returns the lookup key for an encoded key.
func (m *MapKey[K]) lookupKey(t *hashmap.Maps, b []byte) hashmap.Key {
	if !m.word {
		return t.BytesKey(b)
	}
	var w [8]byte
	copy(w[:], b)
	return t.WordKey(binary.LittleEndian.Uint64(w[:]))
}

// load returns the lookup key for a key from a snapshot.
func (m *MapKey[K]) load(t *hashmap.Maps, b []byte) (hashmap.Key, error) {
	if m.native || m.text || m.codec != nil {
		return m.lookupKey(t, b), nil
	}
	k, err := m.Decode(b)
	if err != nil {
		return hashmap.Key{}, err
	}
	return m.key(t, k) // b may not be canonical
}

// drop frees the memory that an entry's key owns.
func (m *MapKey[K]) drop(at unsafe.Pointer, a *memory.Arena) {
	if m.Size == 0 {
		memory.ByteStringAt(at).Drop(a)
	}
}

// get reads a key from an entry.
func (m *MapKey[K]) get(at unsafe.Pointer, t *hashmap.Maps, a *memory.Arena) (K, error) {
	if m.codec != nil {
		defer FailOnPanic(a)
	}
	if m.native {
		return *(*K)(at), nil
	}
	if m.word {
		var w [8]byte
		return m.Decode(m.wordBytes(&w, at))
	}
	return m.Decode(t.KeyView(at, a))
}

// stored is get for an encoded key.
func (m *MapKey[K]) stored(b []byte, a *memory.Arena) (K, error) {
	defer FailOnPanic(a)
	return m.Decode(b)
}

// wordBytes copies the word at address at to w and returns the encoded key.
func (m *MapKey[K]) wordBytes(w *[8]byte, at unsafe.Pointer) []byte {
	binary.LittleEndian.PutUint64(w[:], *(*uint64)(at))
	return w[:m.Size]
}

// Decode is the inverse of Bytes.
func (m *MapKey[K]) Decode(b []byte) (k K, err error) {
	if m.copiesInput {
		b = bytes.Clone(b)
	}
	if m.codec != nil {
		err = m.codec.Decode(b, erased.Borrow(erased.RefTo(&k)))
	} else {
		k, err = m.enc.Decode(b)
	}
	if err != nil {
		err = fmt.Errorf("%w a map key: %w", entry.ErrDecode, err)
	}
	return k, err
}

// From returns the conversion of stored keys to the keys of the map. Only keys written by
// codec.Lossy or by a replaced codec need a conversion.
func (m *MapKey[K]) From(stored codec.Format) (Conversion, error) {
	return convertKeys(m.codec, stored, m.Format, m.Size)
}

// convertKeys is MapKey.From. c may be nil.
func convertKeys(c *anycodec.Codec, stored, wanted codec.Format, size int) (Conversion, error) {
	if c != nil {
		if lossy, ok := c.LossyFormat(stored); ok && sameKeys(stored, lossy) {
			return recodeKeys(c, lossy, change.Note{Text: "keys: " + lossyNote})
		}
		if c.Replaced != nil && !sameKeys(stored, wanted) && sameKeys(stored, c.Replaced.Format) {
			return recodeKeys(c, c.Replaced.Format)
		}
	}
	if !sameKeys(stored, wanted) {
		return Conversion{}, errMapKey
	}
	return Conversion{Size: size}, nil
}

// recodeKeys returns the conversion from another format of the same type of keys.
func recodeKeys(c *anycodec.Codec, stored codec.Format, notes ...change.Note) (Conversion, error) {
	decode, _, err := c.Resolve(stored)
	return Conversion{Size: stored.Size, Notes: notes, Append: func(dst, src []byte) ([]byte, error) {
		k := erased.New(c.Values)
		if err := decode(src, k); err != nil {
			return dst, fmt.Errorf("decode a map key: %w", err)
		}
		return c.Append(dst, k)
	}}, err
}
