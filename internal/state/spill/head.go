package spill

import (
	"encoding/binary"
	"errors"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// head describes the rows of a collection. It is zero if there are none.
type head struct {
	id uint64
	// count is the number of elements, and seq is the Seq of the newest row.
	count, seq uint64
}

// StoredHead is a head as the row of an entry stores it.
type StoredHead struct {
	// Field is the number of the collection's presence bit.
	Field int
	shape entry.Shape
	head
}

// HeadsName is the name of the field Store.Heads in error messages.
const HeadsName = "spilled collections"

// newHeadsField returns a field with the handle of a block that has a head for each collection. The field
// is present while any head is not zero.
func (s *Store) newHeadsField() *entry.Field {
	return &entry.Field{Name: HeadsName, Size: unsafe.Sizeof(memory.Handle(0)), Append: s.appendHeads, Load: s.loadHeads, Clear: s.freeHeads}
}

func (s *Store) block(p entry.Ptr) *memory.Handle { return (*memory.Handle)(s.Heads.At(p)) }

func (s *Store) blockBytes() int { return len(s.collections) * int(unsafe.Sizeof(head{})) }

func (s *Store) headsIn(block memory.Handle, v memory.View) []head {
	return unsafe.Slice((*head)(unsafe.Pointer(unsafe.SliceData(v.Bytes(block, s.blockBytes())))), len(s.collections))
}

func (c *collection) head(p entry.Ptr) head {
	s := c.store
	if !s.Heads.Has(p) {
		return head{}
	}
	return s.headsIn(*s.block(p), s.Arena.View())[c.slot]
}

func (c *collection) setHead(p entry.Ptr, h head) {
	s := c.store
	a, block := s.Arena, s.block(p)
	if had := s.Heads.Has(p); !had || !a.Writable(*block) {
		own := a.Alloc(s.blockBytes())
		clear(s.headsIn(own, a.View()))
		if had {
			copy(s.headsIn(own, a.View()), s.headsIn(*block, a.View()))
			a.Free(*block)
		}
		*block = own
		*entry.Bits(p) |= s.Heads.Bit
	}
	heads := s.headsIn(*block, a.View())
	heads[c.slot] = h
	if h.id == 0 && !slices.ContainsFunc(heads, func(h head) bool { return h.id != 0 }) {
		s.freeHeads(p, a)
	}
}

func (s *Store) freeHeads(p entry.Ptr, a *memory.Arena) {
	a.Free(*s.block(p))
	*entry.Bits(p) &^= s.Heads.Bit
}

func (s *Store) appendHeads(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	for i, h := range s.headsIn(*s.block(p), v) {
		c := s.collections[i]
		if h.id != 0 {
			for _, n := range [...]uint64{uint64(c.index), uint64(c.field.Collection.Shape), h.id, h.count, h.seq} {
				dst = binary.AppendUvarint(dst, n)
			}
		}
	}
	return dst, nil
}

var errHead = errors.New("malformed head of a collection")

// CutHead splits the first head off a stored value of the field Store.Heads.
func CutHead(src []byte) (h StoredHead, rest []byte, err error) {
	var field, shape uint64
	for _, to := range [...]*uint64{&field, &shape, &h.id, &h.count, &h.seq} {
		var n int
		if *to, n = binary.Uvarint(src); n <= 0 {
			return h, nil, errHead
		}
		src = src[n:]
	}
	if field >= entry.MaxFields || shape > uint64(entry.Sorted) || h.id == 0 || h.count == 0 {
		return h, nil, errHead
	}
	h.Field, h.shape = int(field), entry.Shape(shape)
	return h, src, nil
}

func (s *Store) loadHeads(src []byte, _ bool, p entry.Ptr, _ *memory.Arena, _ int64) error {
	for len(src) > 0 {
		h, rest, err := CutHead(src)
		i := slices.IndexFunc(s.collections, func(c *collection) bool { return c.index == h.Field && c.field.Collection.Shape == h.shape })
		if err != nil || i < 0 {
			return errHead
		}
		s.collections[i].setHead(p, h.head)
		src = rest
	}
	return nil
}
