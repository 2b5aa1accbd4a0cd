package pane

import (
	"encoding/binary"
	"unsafe"
)

// Outside is a slice of a key that its operator keeps outside the key's entry.
type Outside struct {
	Start int64
	Acc   unsafe.Pointer
}

// FitsEntry reports whether an accumulator has a small, fixed size.
func (s *Store) FitsEntry() bool { return !s.flat && s.inline > 0 }

// NewestLoaded returns the latest start of a slice that the backend has loaded, or math.MinInt64.
func (s *Store) NewestLoaded() int64 { return s.newestLoaded }

// AppendMerged appends the snapshot encoding of a key's slices: those of the encoded value stored, which may be
// nil, and further slices with other starts, in ascending order. It requires FitsEntry. Any goroutine may call it.
func (s *Store) AppendMerged(dst, stored []byte, further []Outside) []byte {
	count, k := binary.Uvarint(stored)
	dst, stored = binary.AppendUvarint(dst, count+uint64(len(further))), stored[k:]
	size := startSize + s.layout.Size()
	for _, o := range further {
		for len(stored) > 0 && int64(binary.LittleEndian.Uint64(stored)) < o.Start {
			dst, stored = append(dst, stored[:size]...), stored[size:]
		}
		dst = s.layout.Append(binary.LittleEndian.AppendUint64(dst, uint64(o.Start)), o.Acc)
	}
	return append(dst, stored...)
}
