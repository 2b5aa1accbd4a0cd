package erased

import "unsafe"

// RawSlice returns the slice at p, which may have any slice type.
func RawSlice(p unsafe.Pointer) *Slice { return (*Slice)(p) }

// RawFirst returns the address of the first value, which is nil for a nil slice.
func (s *Slice) RawFirst() unsafe.Pointer { return s.first }

// SetRawFirst gives the slice another array, and leaves its length and its capacity to the caller.
func (s *Slice) SetRawFirst(first unsafe.Pointer) { s.first = first }

// RawMapLen returns the length of the map at p, which may have any map type.
func RawMapLen(p unsafe.Pointer) int { return len(*(*map[struct{}]struct{})(p)) }
