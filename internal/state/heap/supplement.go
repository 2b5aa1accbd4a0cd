package heap

import (
	"bytes"
	"cmp"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// Key is an encoded key with its hash.
type Key struct {
	Hash    uint32
	Encoded []byte
}

// Compare orders keys as the sections of a snapshot do.
func (k Key) Compare(other Key) int {
	if k.Hash != other.Hash {
		return cmp.Compare(k.Hash, other.Hash)
	}
	return bytes.Compare(k.Encoded, other.Encoded)
}

// A Supplement is the state, as of a barrier, that an operator keeps by time instead of by key. A snapshot
// stores it as values of the store's fields, so the format does not depend on where state was kept, and a
// restore puts everything into the tables. The goroutine that writes the snapshot makes the calls.
type Supplement interface {
	// Keys returns the distinct keys of a key group, in the order of Key.Compare. They are valid until
	// the next call. v shows the store's arena.
	Keys(group int, v memory.View) ([]Key, error)
	// Append appends the value that the key i of the last call of Keys has in a field, or nothing if
	// it has none. stored is the key's value in the tables, or nil, and the result replaces it. The field
	// has no TTL.
	Append(dst []byte, field *entry.Field, i int, stored []byte) []byte
	// Release is called when the snapshot ends.
	Release()
}

// Supplement adds state to the snapshot. The store must have no tier and no delta tracking.
func (f *Frozen) Supplement(s Supplement) { f.supplement = s }

// Entries returns copies of the entries of a key group, in the order of their keys. It replaces EncodeGroup
// for a store that is the Supplement of another. The result is valid until the next call.
func (f *Frozen) Entries(group int) (Entries, error) {
	p, err := f.begin(group)
	if err != nil {
		return Entries{}, fmt.Errorf("supplement: %w", err)
	}
	f.collectSorted(p)
	return Entries{f, f.scratch.entries}, nil
}

// Entries is a sequence of entries.
type Entries struct {
	of    *Frozen
	words []uint64
}

// Empty reports whether no entry is left.
func (e *Entries) Empty() bool { return len(e.words) == 0 }

// Key returns the key of the first entry.
func (e *Entries) Key() Key { return e.of.keyOf(unsafe.Pointer(&e.words[0])) }

// Pop removes the first entry and returns it.
func (e *Entries) Pop() unsafe.Pointer {
	p := unsafe.Pointer(&e.words[0])
	e.words = e.words[e.of.core.size/8:]
	return p
}

func (f *Frozen) keyOf(e unsafe.Pointer) Key {
	return Key{*entry.Hash(e), f.core.encodedKey(e, f.view)}
}

// addSupplement adds the value of the supplement's key i to a section, if there is one.
func (f *Frozen) addSupplement(b *sectionBuilder, field *entry.Field, i int, stored []byte) error {
	s := f.scratch
	if s.live = f.supplement.Append(s.live[:0], field, i, stored); len(s.live) == 0 {
		return nil
	}
	return b.add(f.supplemented[i].Encoded, s.live)
}
