package cell

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

const (
	// maxBundled bounds the block of a bundle, and thus the bytes that one access searches or copies.
	maxBundled = 2 << 10
	// Separate collections return to a block when they take at most maxRebundled bytes. The gap between the two
	// limits keeps a key of a steady size from moving back and forth.
	maxRebundled = maxBundled / 2
)

// A Bundle keeps several lists and maps of a key in one arena block while they are small. That saves the allocation and
// the cache misses of each. The block holds their elements in the snapshot encoding, one collection after the other.
// The collections of a larger key are separate: they have the form of any other list or map, as after a restore.
//
// Each collection remains a field with its own presence bit, so snapshots and the rows of a tier do not depend on the
// form. The collections may be used only between Open and Close, and must have no TTL and no Packing.
//
// The job "pattern" of bench/orders measures the gain.
type Bundle struct {
	cursor *entry.Cursor
	parts  []*Part
	// block is the block that Open has found, or 0. size is its number of bytes.
	block memory.Handle
	size  int
}

// A Part holds the elements of one collection of an open bundle, except for those in its separate form.
type Part struct {
	bundle *Bundle
	field  *entry.Field
	// elements holds count elements. It is a view of the block until changed is true. The elements of a map are then
	// in buffer.
	elements, buffer []byte
	count            int
	changed          bool
	// opened is the number of bytes that the part has in the block.
	opened int
	// separate adds the elements to the separate form.
	separate func(p entry.Ptr) error
}

// NewBundle returns a bundle without collections.
func NewBundle(r *Registry) *Bundle { return &Bundle{cursor: r.cur} }

// AddList adds a list that is already declared. Its elements are either all in the part or all separate, and the
// handle of the list reaches only the latter.
func (b *Bundle) AddList(list *entry.Field) *Part {
	part := b.add(list)
	part.separate = func(p entry.Ptr) error {
		piece := append(binary.AppendUvarint(nil, uint64(part.count)), part.elements...)
		if err := list.Load(piece, false, p, b.cursor.Arena, b.cursor.Now); err != nil {
			return err
		}
		list.Grown(p)
		return nil
	}
	return part
}

func (b *Bundle) add(f *entry.Field) *Part {
	part := &Part{bundle: b, field: f}
	b.parts = append(b.parts, part)
	if f.Collection != nil { // Otherwise the declaration has failed, which the registry reports.
		b.adapt(f)
	}
	return part
}

// Open moves the elements of the current key's block to the parts, and also those of small separate collections.
func (b *Bundle) Open() {
	p, view := b.cursor.P, b.cursor.Arena.View()
	b.block, b.size = 0, 0
	anySeparate := false
	for _, part := range b.parts {
		part.elements, part.count, part.changed = nil, 0, false
		if s := bundledSlotOf(part.field, p); s != nil {
			b.block, b.size = s.block, int(s.size)
			part.elements, part.count = s.elements(view), int(s.count)
			// The field is absent until Close, so that its own functions can start the separate form.
			*entry.Bits(p) &^= part.field.Bit
		}
		part.opened = len(part.elements)
		anySeparate = anySeparate || part.IsSeparate()
	}
	if anySeparate && b.canRebundle(p) {
		b.rebundle(p)
	}
}

// canRebundle reports whether the separate collections are small and in memory. It takes constant time.
func (b *Bundle) canRebundle(p entry.Ptr) bool {
	left := maxRebundled - b.size
	for _, part := range b.parts {
		f := part.field
		if f.Has(p) {
			left -= f.Collection.Bytes(p, b.cursor.Arena.View(), left)
		}
		if left < 0 || f.Spilled(p) > 0 {
			return false
		}
	}
	return true
}

// rebundle moves the elements of the separate collections to the parts.
func (b *Bundle) rebundle(p entry.Ptr) {
	a := b.cursor.Arena
	for _, part := range b.parts {
		if f := part.field; f.Has(p) {
			// Append of a list or a map does not fail: the elements are encoded already.
			part.buffer, _ = f.Append(part.buffer[:0], p, a.View())
			count, elements := snapshot.OpenPiece(part.buffer)
			part.buffer = append(part.buffer[:0], elements...)
			part.Set(count, part.buffer)
			f.Clear(p, a)
		}
	}
}

// Close stores the parts in the key's block. If they are too large, or a collection is separate, it makes all separate.
func (b *Bundle) Close() error {
	p, size := b.cursor.P, 0
	anySeparate, resized := false, false
	for _, part := range b.parts {
		size += len(part.elements)
		resized = resized || len(part.elements) != part.opened
		anySeparate = anySeparate || part.IsSeparate()
	}
	a := b.cursor.Arena
	switch {
	case size == 0:
	case anySeparate || size > maxBundled:
		if err := b.separate(p); err != nil {
			return err
		}
	case !resized && size == b.size && a.Writable(b.block):
		b.write(p, b.block, size)
		return nil
	default:
		b.write(p, a.Alloc(size), size)
	}
	a.Free(b.block) // The parts have read it until now.
	return nil
}

func (b *Bundle) separate(p entry.Ptr) error {
	for _, part := range b.parts {
		if part.count == 0 {
			continue
		}
		if err := part.separate(p); err != nil {
			return err
		}
	}
	return nil
}

// write fills a block of a size with the parts, and makes their fields refer to it.
func (b *Bundle) write(p entry.Ptr, block memory.Handle, size int) {
	data, from := b.cursor.Arena.Bytes(block, size), 0
	for _, part := range b.parts {
		if part.count == 0 {
			continue
		}
		if part.changed || block != b.block {
			copy(data[from:], part.elements)
		}
		to := from + len(part.elements)
		*(*bundledSlot)(part.field.At(p)) = bundledSlot{
			block: block, size: uint16(size), from: uint16(from), to: uint16(to), count: uint16(part.count),
		}
		*entry.Bits(p) |= part.field.Bit
		from = to
	}
}

// IsSeparate reports whether the collection has elements outside the part, in memory or on disk.
func (part *Part) IsSeparate() bool {
	p := part.bundle.cursor.P
	return part.field.Has(p) || part.field.Spilled(p) > 0
}

// CanHold reports whether a list of a number of bytes belongs in the part.
func (part *Part) CanHold(bytes int) bool { return bytes <= maxBundled && !part.IsSeparate() }

// Elements returns the encoded elements, which the caller must not change.
func (part *Part) Elements() []byte { return part.elements }

// Set replaces the elements. The part refers to them until the next Open.
func (part *Part) Set(count int, elements []byte) {
	part.elements, part.count, part.changed = elements, count, true
}
