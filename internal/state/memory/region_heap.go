//go:build !linux || race

package memory

import "unsafe"

// mapping is memory of the Go heap without pointers in it.
type mapping struct{ words []uint64 }

// mapRegion allocates size bytes. The runtime aligns such a large object to a page.
func mapRegion(size int) (mapping, unsafe.Pointer, error) {
	words := make([]uint64, size/8)
	return mapping{words}, unsafe.Pointer(unsafe.SliceData(words)), nil
}

func (mapping) unmap() error { return nil }

// canReturn is false because the Go heap cannot take back a part of an object.
const canReturn = false

func (mapping) discard(run) {}
