package cell

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Class is the way in which values of a type are stored in state memory.
type Class uint8

// The classes of values.
const (
	Inline Class = iota // Inline values are stored in the slot, in their Go memory layout.
	// Block values are too large to be inline. The slot holds the handle of an arena block that
	// contains the value.
	Block
	// String and Bytes are strings and byte slices, stored as a memory.ByteString.
	String
	Bytes
	// Coded values are encoded by a codec and stored as a memory.ByteString.
	Coded
	// Varints are pointer-free values that are stored as a memory.ByteString; see varints.go.
	Varints
)

// maxInline is the size in bytes up to which a value is inline.
const maxInline = 48

// Placement describes how values of one type are stored in a slot of state memory and in snapshots.
// An empty slot owns no memory, and its bytes are undefined.
type Placement struct {
	Class Class
	// slot is the size of a slot, a multiple of 8 without an interner. mem is the size of a value in its Go memory
	// layout, at least 1.
	slot, mem uintptr
	// layout is the layout of a pointer-free type, and nil for other types.
	layout *fixed.Layout
	// Format is the encoding in snapshots.
	Format codec.Format
	Type   reflect.Type
	// packed is nil unless a coded value in a slot may be in the packed form.
	packed *avroplan.Packed
	// interner is nil unless the slot holds one of its handles in place of a memory.ByteString.
	interner *memory.Interner
	// state is the name of the state, for errors.
	state string
}

// inByteString returns the placement of values that are stored as a memory.ByteString.
func inByteString(t reflect.Type, c Class, format codec.Format) Placement {
	return Placement{Class: c, slot: memory.ByteStringSize, Format: format, Type: t}
}

// inMemoryLayout returns the placement of a pointer-free type in its Go memory layout.
func inMemoryLayout(t reflect.Type) (Placement, error) {
	l, err := fixed.Of(t)
	if err != nil {
		return Placement{}, err
	}
	f := Placement{Class: Inline, layout: l, mem: max(t.Size(), 1), Format: codec.Format{ID: l.String(), Version: 1, Size: l.Size()}, Type: t}
	f.slot = align8(f.mem)
	if t.Size() > maxInline {
		f.Class, f.slot = Block, 8
	}
	if k := t.Kind(); k == reflect.Struct || k == reflect.Array {
		f.Format.ID, f.Format.Schema = k.String(), l.String()
	}
	return f, nil
}

// BlockAt returns the address of the value of a slot of the class Block, for reading.
func (f *Placement) BlockAt(p unsafe.Pointer, a *memory.Arena) unsafe.Pointer {
	return a.At(*(*memory.Handle)(p))
}

// Writable returns the address at which to write the value of an inline or block slot. It copies a
// block that a snapshot still reads, preserving its contents.
func (f *Placement) Writable(p unsafe.Pointer, a *memory.Arena, held bool) unsafe.Pointer {
	if f.Class == Inline {
		return p
	}
	h := (*memory.Handle)(p)
	switch {
	case !held:
		*h = a.Alloc(int(f.mem))
	case !a.Writable(*h):
		own := a.Alloc(int(f.mem))
		copy(a.Bytes(own, int(f.mem)), a.Bytes(*h, int(f.mem)))
		a.Free(*h)
		*h = own
	}
	return f.BlockAt(p, a)
}

// stored returns the bytes of a slot whose class is above Block.
func (f *Placement) stored(p unsafe.Pointer, v memory.View) []byte {
	if f.interner != nil {
		return v.Interned(*(*memory.Handle)(p))
	}
	return memory.ByteStringAt(p).Frozen(v)
}

// store is the inverse of stored for a slot of some width. held is true if the slot already holds a value.
func (f *Placement) store(p unsafe.Pointer, width uintptr, a *memory.Arena, held bool, b []byte) {
	switch {
	case int64(len(b)) > memory.MaxBlockBytes:
		f.failTooLarge(a, "a value", len(b))
	case f.interner != nil:
		h := f.interner.Add(a, b)
		if held {
			f.drop(p, a)
		}
		*(*memory.Handle)(p) = h
	case held:
		memory.ByteStringAt(p).Set(a, b, width)
	default:
		memory.ByteStringAt(p).Init(a, b, width)
	}
}

// failTooLarge fails the store because a part of the state exceeds a block. The arena's own error could not name the
// state.
func (f *Placement) failTooLarge(a *memory.Arena, part string, size int) {
	part = fmt.Sprintf("%s of state %q", part, f.state)
	a.Fail(memory.TooLarge(part, int64(size), memory.MaxBlockBytes, memory.SplitByKey))
}

// drop frees the memory that a slot's value owns.
func (f *Placement) drop(p unsafe.Pointer, a *memory.Arena) {
	switch {
	case f.Class == Inline:
	case f.Class == Block:
		a.Free(*(*memory.Handle)(p))
	case f.interner != nil:
		f.interner.Remove(a, *(*memory.Handle)(p))
	default:
		memory.ByteStringAt(p).Drop(a)
	}
}

// append appends the value of a slot in its snapshot encoding.
func (f *Placement) append(dst []byte, p unsafe.Pointer, v memory.View) []byte {
	switch f.Class {
	case Inline:
		return f.layout.AppendRaw(dst, p)
	case Block:
		return f.layout.AppendRaw(dst, Start(v.Bytes(*(*memory.Handle)(p), int(f.mem))))
	case Varints:
		return expandVarints(dst, f.stored(p, v), f.Format.Size)
	}
	if f.packed != nil {
		return f.packed.AppendAvro(dst, f.stored(p, v))
	}
	return append(dst, f.stored(p, v)...)
}

// appendItem is append with the length in front, unless it is fixed.
func (f *Placement) appendItem(dst []byte, p unsafe.Pointer, v memory.View) []byte {
	if f.Format.Size > 0 {
		return f.append(dst, p, v)
	}
	if f.packed != nil {
		dst, _ = snapshot.SetItemLength(f.append(append(dst, 0), p, v), len(dst), 1)
		return dst
	}
	return snapshot.AppendItem(dst, 0, f.stored(p, v))
}

// load decodes exactly src into a slot that is empty, and is not that of a compact map.
func (f *Placement) load(src []byte, p unsafe.Pointer, a *memory.Arena) error {
	if f.Format.Size > 0 && len(src) != f.Format.Size {
		return fmt.Errorf("invalid length of %d bytes: a %s takes %d", len(src), f.Type, f.Format.Size)
	}
	if f.layout == nil {
		f.store(p, f.slot, a, false, src)
		return nil
	}
	to := f.Writable(p, a, false)
	err := f.layout.LoadRaw(to, src)
	if err != nil {
		f.drop(p, a)
	}
	return err
}

// span returns the arena memory that a slot refers to. The slot must not be inline.
func (f *Placement) span(p unsafe.Pointer) memory.Span {
	if f.Class == Block {
		return memory.Span{Block: *(*memory.Handle)(p), Len: int(f.mem)}
	}
	return memory.ByteStringAt(p).Span()
}
