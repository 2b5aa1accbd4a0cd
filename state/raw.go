package state

import (
	"bytes"
	"fmt"
	"io"
	"iter"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// Raw is a handle on per-subtask state that the function encodes itself, such as an index or a
// model. The state is a list of parts, and each part is a byte stream. A function writes it in its
// Snapshot hook and reads it in Initialize:
//
//	func (f *scorer) Snapshot() error {
//		f.stored.Clear()
//		return f.stored.Add(f.model.Save)
//	}
//
// When a job is restored with a different parallelism, the parts of all subtasks are redistributed
// like the elements of an OperatorList. A part is never split, and a subtask may receive several
// parts or none. The bytes are kept in memory. The engine does not know their format, so start them
// with a version if the format may change.
type Raw struct{ s *cell.RawParts }

// RawIn declares raw state of a subtask.
func RawIn(r *Registry, name string) Raw {
	s := &cell.RawParts{Name: name}
	r.core().DeclareOperatorState(name, s, nil)
	return Raw{s}
}

// Parts iterates over the parts in order, as they are when it starts.
func (s *Raw) Parts() iter.Seq[io.Reader] {
	return func(yield func(io.Reader) bool) {
		for _, p := range s.s.Parts {
			if !yield(bytes.NewReader(p)) {
				return
			}
		}
	}
}

// Len returns the number of parts.
func (s *Raw) Len() int { return len(s.s.Parts) }

// Add appends a part with the bytes that write produces. If write fails, nothing is added.
func (s *Raw) Add(write func(w io.Writer) error) error {
	b, err := written(write)
	if err != nil {
		return fmt.Errorf("raw state %q: %w", s.s.Name, err)
	}
	s.s.Parts = append(s.s.Parts, b)
	return nil
}

// Clear removes all parts.
func (s *Raw) Clear() { s.s.Parts = nil }

func written(write func(w io.Writer) error) ([]byte, error) {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// KeyedRaw is like Raw for functions on keyed streams. It holds one byte stream for each key group
// of the subtask.
//
// A key belongs permanently to one key group, and Group returns the group of the current key. When
// a job is restored with a different parallelism, each subtask receives the bytes of the groups
// that it then owns. A function must therefore organize its data by group:
//
//	func (f *sketches) Snapshot() error {
//		for g := range f.stored.Groups() {
//			if err := f.stored.Write(g, f.byGroup[g].Save); err != nil {
//				return err
//			}
//		}
//		return nil
//	}
type KeyedRaw struct{ s *cell.RawGroups }

// KeyedRawIn declares raw state of key groups.
func KeyedRawIn(r *Registry, name string) KeyedRaw {
	return KeyedRaw{cell.NewRawGroups(r.core(), name)}
}

// Groups iterates over the key groups of the subtask, ascending.
func (s *KeyedRaw) Groups() iter.Seq[int] {
	return func(yield func(int) bool) {
		r := s.s.Registry
		for g := r.Groups().First; g <= r.Groups().Last && r.MaxParallelism() > 0; g++ {
			if !yield(g) {
				return
			}
		}
	}
}

// Group returns the key group of the current key, and ErrNoKey if there is none.
func (s *KeyedRaw) Group() (int, error) {
	r := s.s.Registry
	if r.Cursor().P == nil {
		return 0, ErrNoKey
	}
	return keygroup.Group(*entry.Hash(r.Cursor().P), r.MaxParallelism()), nil
}

// Reader returns a reader of a key group's bytes, which is empty if nothing is stored. The error
// wraps ErrNoGroup if the subtask does not own the group.
func (s *KeyedRaw) Reader(group int) (io.Reader, error) {
	b, err := s.s.At(group)
	if err != nil {
		return nil, err
	}
	return bytes.NewReader(*b), nil
}

// Write replaces a key group's bytes with the bytes that write produces, which may be none. If
// write fails, the stored bytes are unchanged. The error wraps ErrNoGroup if the subtask does not
// own the group.
func (s *KeyedRaw) Write(group int, write func(w io.Writer) error) error {
	at, err := s.s.At(group)
	if err != nil {
		return err
	}
	b, err := written(write)
	if err != nil {
		return s.s.Failed(group, err)
	}
	*at = b
	return nil
}
