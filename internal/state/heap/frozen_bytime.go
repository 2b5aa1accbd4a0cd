package heap

import (
	"cmp"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Key is an encoded key with its hash, in the order of the sections of a snapshot.
type Key = snapshot.Key

// A FrozenByTime is the state, as of a barrier, that an operator keeps by time instead of by key. A snapshot
// stores it as values of the store's fields, so the format does not depend on where state was kept. A restore puts
// it into the tables, unless a Diverter takes it. The goroutine that writes the snapshot makes the calls.
type FrozenByTime interface {
	// BeginGroup selects the key group to which Part refers. v shows the store's arena.
	BeginGroup(group int, v memory.View) error
	// Part returns what the state by time adds to a field, which has no TTL, or the zero Part.
	Part(field *entry.Field) Part
	// Release is called when the snapshot ends.
	Release()
}

// Part gives the values of a FrozenByTime in one field and one key group.
type Part struct {
	// Keys calls fn with each key that has a value, in the order of Key.Compare. The key is valid only during that call,
	// so the keys need not fit in memory. Keys may be called more than once.
	Keys func(fn func(Key) error) error

	// The other functions apply to the key of the current call of fn. They receive its value in the tables, or nil, and
	// their result replaces that value.

	// Append is for a field that is no collection. It appends the encoded value.
	Append func(dst, stored []byte) []byte
	// Write is for a collection. It writes the elements.
	Write func(w *snapshot.PieceWriter, stored Pieces) error
}

// AddByTime adds state by time to the snapshot. The stage calls it right after Freeze, and only if CanKeepByTime.
//
// Changes to state by time are not tracked, so the snapshot is no delta, and no later delta builds on it.
func (f *Frozen) AddByTime(s FrozenByTime) {
	if f.flush != nil {
		panic("heap: a snapshot that is written from the tier would omit its state by time")
	}
	f.byTime = s
	f.removed = nil // CanEncodeDelta is now false.
	if f.core.delta.on {
		// The interval that begins at this snapshot counts as lost, so the next snapshot cannot be a delta against it.
		f.core.discardRemovals()
	}
}

// Entries returns copies of the entries of a key group, in the order of their keys. It replaces EncodeGroup
// for a store that is the FrozenByTime of another. The result is valid until the next call.
func (f *Frozen) Entries(group int) (Entries, error) {
	p, err := f.begin(group)
	if err != nil {
		return Entries{}, fmt.Errorf("state by time: %w", err)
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
	return Key{Hash: *entry.Hash(e), Encoded: f.core.encodedKey(e, f.view)}
}

// partByTime returns what the state by time or a log adds to a field in the current key group.
func (f *Frozen) partByTime(field *entry.Field) Part {
	if f.logs != nil {
		return f.loggedPart()
	}
	if f.byTime == nil {
		return Part{}
	}
	return f.byTime.Part(field)
}

// addKeyByTime adds the current key of a part to a section. e is its entry if that has the field, or else nil.
func (f *Frozen) addKeyByTime(b *sectionBuilder, field *entry.Field, part Part, key []byte, e entry.Ptr) (err error) {
	s := f.scratch
	if part.Write != nil {
		var stored Pieces
		if e != nil {
			stored = f.piecesOf(field, e)
		}
		return b.addPieces(key, func(emit func([]byte) error) error {
			s.merged.Reset(emit)
			return cmp.Or(part.Write(&s.merged, stored), s.merged.Flush())
		})
	}
	var stored []byte
	if e != nil {
		if stored, err = f.value(field, e); err != nil {
			return err
		}
	}
	s.live = part.Append(s.live[:0], stored)
	return b.add(key, s.live)
}
