package pane

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// Inline finds the accumulators that are stored in the entry itself. It is a shortcut for Store.At
// that is small enough to be inlined into a record loop.
type Inline struct {
	off, size uintptr
	// bit is the field's presence bit, or 0 for flat accumulators, which are never inline.
	bit uint32
}

// Inline returns the shortcut for the store, whose field must be planned.
func (s *Store) Inline() Inline {
	if s.flat {
		return Inline{}
	}
	return Inline{off: s.field.Off, size: s.size, bit: s.field.Bit}
}

// Find returns the accumulator of the slice that starts at start in the entry p, or nil if that
// slice is absent or not inline. The caller may change the accumulator, and need not call Keep.
func (in Inline) Find(p entry.Ptr, start int64) unsafe.Pointer {
	if h := (*head)(unsafe.Add(unsafe.Pointer(p), in.off)); *entry.Bits(p)&in.bit != 0 && h.block == 0 {
		for i := range uintptr(h.count) {
			if r := unsafe.Add(unsafe.Pointer(h), headSize+i*in.size); *(*int64)(r) == start {
				return unsafe.Add(r, startSize)
			}
		}
	}
	return nil
}
