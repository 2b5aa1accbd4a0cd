package cell

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/hashmap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file shows the backend a collection that is in the block of a Bundle.

// bundledSlot takes the place of the ListSlot or the hashmap.Slot of such a collection, so a bundle does not enlarge
// the entries.
type bundledSlot struct {
	block memory.Handle
	// separateCount is 0. It is where the other slots have their Count, which is positive in a present field.
	separateCount uint32
	// The block has size bytes. The count elements are between two offsets.
	size, from, to, count uint16
}

// These declarations compile only if the three slots agree, and the offsets fit their fields.
var (
	_ [unsafe.Sizeof(bundledSlot{})]byte                 = [listSlotSize]byte{}
	_ [unsafe.Sizeof(bundledSlot{})]byte                 = [mapSlotSize]byte{}
	_ [unsafe.Offsetof(bundledSlot{}.separateCount)]byte = [unsafe.Offsetof(ListSlot{}.Count)]byte{}
	_ [unsafe.Offsetof(bundledSlot{}.separateCount)]byte = [unsafe.Offsetof(hashmap.Slot{}.Count)]byte{}
	_                                                    = bundledSlot{size: maxBundled}
)

// bundledSlotOf returns the slot of a field, or nil if the field is absent or separate.
func bundledSlotOf(f *entry.Field, p entry.Ptr) *bundledSlot {
	if s := (*bundledSlot)(f.At(p)); f.Has(p) && s.separateCount == 0 {
		return s
	}
	return nil
}

func (s *bundledSlot) elements(v memory.View) []byte {
	return v.Bytes(s.block, int(s.to))[s.from:]
}

// bundledField has the functions of a field for both forms. separate and collection have those for the separate form.
type bundledField struct {
	bundle     *Bundle
	field      *entry.Field
	separate   entry.Field
	collection entry.Collection
}

// adapt replaces the functions of a field that read a present value. Load always creates the separate form.
func (b *Bundle) adapt(f *entry.Field) {
	both := &bundledField{bundle: b, field: f, separate: *f, collection: *f.Collection}
	f.Append = both.appendTo
	f.Clear = both.clear
	f.Span = both.span
	f.Collection.Write = both.write
	f.Collection.Bytes = both.bytes
	if f.Patcher != nil {
		f.Patcher = bundledPatcher{f.Patcher, f}
	}
}

func (f *bundledField) appendTo(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	s := bundledSlotOf(f.field, p)
	if s == nil {
		return f.separate.Append(dst, p, v)
	}
	return append(binary.AppendUvarint(dst, uint64(s.count)), s.elements(v)...), nil
}

func (f *bundledField) write(w *snapshot.PieceWriter, p entry.Ptr, v memory.View) {
	s := bundledSlotOf(f.field, p)
	if s == nil {
		f.collection.Write(w, p, v)
		return
	}
	w.Buf = append(w.Buf, s.elements(v)...)
	w.Added(int(s.count))
}

func (f *bundledField) bytes(p entry.Ptr, v memory.View, limit int) int {
	if s := bundledSlotOf(f.field, p); s != nil {
		return int(s.to - s.from)
	}
	return f.collection.Bytes(p, v, limit)
}

// clear frees the block with its last collection. A tier may move one collection to the disk and leave the others.
func (f *bundledField) clear(p entry.Ptr, a *memory.Arena) {
	s := bundledSlotOf(f.field, p)
	if s == nil {
		f.separate.Clear(p, a)
		return
	}
	*entry.Bits(p) &^= f.field.Bit
	if !slices.ContainsFunc(f.bundle.parts, func(other *Part) bool { return bundledSlotOf(other.field, p) != nil }) {
		a.Free(s.block)
	}
}

func (f *bundledField) span(p entry.Ptr, frozen bool) memory.Span {
	s := bundledSlotOf(f.field, p)
	if s == nil {
		return f.separate.Span(p, frozen)
	}
	// A record prefetches all fields, so the first collection stands for the block. A snapshot goes field by field.
	if s.from > 0 && !frozen {
		return memory.Span{}
	}
	return memory.Span{Block: s.block, Len: int(s.size)}
}

// bundledPatcher is the entry.Patcher of a map for both forms.
type bundledPatcher struct {
	entry.Patcher
	field *entry.Field
}

// Changes implements entry.Patcher. A map in a block is not large.
func (b bundledPatcher) Changes(p entry.Ptr, v memory.View, since uint32) (changed, total int) {
	if bundledSlotOf(b.field, p) != nil {
		return 0, 0
	}
	return b.Patcher.Changes(p, v, since)
}
