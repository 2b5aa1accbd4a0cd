package heap

import (
	"bytes"
	"cmp"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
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
	// Part returns what the supplement adds to a field, which has no TTL, or the zero Part.
	Part(field *entry.Field) Part
	// Release is called when the snapshot ends.
	Release()
}

// Part gives the values of a Supplement in one field. Its functions receive the index of a key in the last result
// of Keys, and the key's value in the tables, or nil. Their result replaces that value.
type Part struct {
	// Append is for a field that is no collection. It appends the encoded value.
	Append func(dst []byte, i int, stored []byte) []byte
	// Write is for a collection. It writes the elements, if there are any.
	Write func(w *snapshot.PieceWriter, i int, stored Pieces) error
}

// Supplement adds state to the snapshot. The stage calls it right after Freeze, and only if CanSupplement.
//
// Changes to a supplement are not tracked, so the snapshot is no delta, and no later delta builds on it.
func (f *Frozen) Supplement(s Supplement) {
	if f.flush != nil {
		panic("heap: a snapshot that is written from the tier would omit its supplement")
	}
	f.supplement, f.removed = s, nil
	if f.core.delta.on {
		f.core.discardRemovals()
	}
}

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
func (e *Entries) Key() Key { return e.of.keyOf(entry.Ptr(unsafe.Pointer(&e.words[0]))) }

// Pop removes the first entry and returns it.
func (e *Entries) Pop() entry.Ptr {
	p := entry.Ptr(unsafe.Pointer(&e.words[0]))
	e.words = e.words[e.of.core.size/8:]
	return p
}

func (f *Frozen) keyOf(e entry.Ptr) Key {
	return Key{*entry.Hash(e), f.core.encodedKey(e, f.view)}
}

// supplementOf returns what the supplement adds to a field in the current key group.
func (f *Frozen) supplementOf(field *entry.Field) (part Part, keys []Key) {
	if len(f.supplemented) > 0 {
		if part = f.supplement.Part(field); part.Append != nil || part.Write != nil {
			keys = f.supplemented
		}
	}
	return part, keys
}

// addSupplement adds the supplement's key i to a section. e is its entry if that has the field, or else nil.
func (f *Frozen) addSupplement(b *sectionBuilder, field *entry.Field, part Part, i int, e entry.Ptr) (err error) {
	s, key := f.scratch, f.supplemented[i].Encoded
	if part.Write != nil {
		var stored Pieces
		if e != nil {
			stored = f.piecesOf(field, e)
		}
		return b.addPieces(key, func(emit func([]byte) error) error {
			s.merged.Reset(emit)
			return cmp.Or(part.Write(&s.merged, i, stored), s.merged.Flush())
		})
	}
	var stored []byte
	if e != nil {
		if stored, err = f.value(field, e); err != nil {
			return err
		}
	}
	s.live = part.Append(s.live[:0], i, stored)
	return b.add(key, s.live)
}
