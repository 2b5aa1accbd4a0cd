package pane

import (
	"encoding/binary"
	"unsafe"
)

// Outside is a slice of a key that its operator keeps outside the key's entry.
type Outside struct {
	Start int64
	// Acc is an accumulator of a fixed size, and Flat a flat one.
	Acc  unsafe.Pointer
	Flat []byte
}

// FitsEntry reports whether an accumulator has a small, fixed size.
func (s *Store) FitsEntry() bool { return !s.flat && s.inline > 0 }

// Starts is a superset of the starts of some slices, in a fixed amount of memory. It keeps only the latest start
// of each of its slots, so a slice far in the future hides a small share of the earlier ones.
type Starts struct {
	// latest holds the starts with their highest bit inverted, so that 0 is the earliest.
	latest [64]uint64
}

func (s *Starts) slot(start int64) *uint64 { return &s.latest[uint64(start)*0x9E3779B97F4A7C15>>58] }

// Add adds a start.
func (s *Starts) Add(start int64) { *s.slot(start) = max(*s.slot(start), uint64(start)^1<<63) }

// AddAll adds the starts of another set.
func (s *Starts) AddAll(other Starts) {
	for i, latest := range other.latest {
		s.latest[i] = max(s.latest[i], latest)
	}
}

// MayHave reports whether a start may have been added.
func (s *Starts) MayHave(start int64) bool { return uint64(start)^1<<63 <= *s.slot(start) }

// Loaded returns the starts of the slices that the backend has loaded.
func (s *Store) Loaded() Starts { return s.loaded }

// AppendMerged appends the snapshot encoding of a key's slices: those of the encoded value stored, which may be
// nil, and further slices with other starts, in ascending order. Any goroutine may call it.
func (s *Store) AppendMerged(dst, stored []byte, further []Outside) []byte {
	count, k := binary.Uvarint(stored)
	dst, stored = binary.AppendUvarint(dst, count+uint64(len(further))), stored[k:]
	for _, o := range further {
		for len(stored) > 0 && int64(binary.LittleEndian.Uint64(stored)) < o.Start {
			_, rest, _ := s.cut(stored[startSize:]) // appendField has just written the value.
			dst = append(dst, stored[:len(stored)-len(rest)]...)
			stored = rest
		}
		dst = binary.LittleEndian.AppendUint64(dst, uint64(o.Start))
		if s.flat {
			dst = binary.AppendUvarint(dst, uint64(len(o.Flat)))
			dst = append(dst, o.Flat...)
		} else {
			dst = s.layout.AppendRaw(dst, o.Acc)
		}
	}
	return append(dst, stored...)
}
