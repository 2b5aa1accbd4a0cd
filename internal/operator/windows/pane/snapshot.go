package pane

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
)

// In a snapshot the field is a uvarint count followed by the slices in ascending order. Each slice
// is its start (8 bytes, little-endian) and its accumulator, either in its fixed layout or, for a
// []byte, preceded by its length as a uvarint.

var errShort = errors.New("the value is truncated")

// appendField implements entry.Field.Append.
func (s *Store) appendField(dst []byte, p entry.Ptr, v memory.View) ([]byte, error) {
	h := s.headOf(p)
	dst = binary.AppendUvarint(dst, uint64(h.count))
	if isTree(h) {
		return s.appendTree(dst, h, v), nil
	}
	base, n := s.slicesIn(h, v)
	return s.appendSlices(dst, base, n, v), nil
}

// appendTree is a function of its own because its loop moves the variables to the heap.
func (s *Store) appendTree(dst []byte, h *head, v memory.View) []byte {
	for r := range sequence.All(h.block, v, s.size) {
		dst = s.appendSlices(dst, r, 1, v)
	}
	return dst
}

// appendSlices encodes an array of n slices.
func (s *Store) appendSlices(dst []byte, base unsafe.Pointer, n int, v memory.View) []byte {
	for i := range n {
		r := s.slice(base, i)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*startOf(r)))
		if !s.flat {
			dst = s.layout.AppendRaw(dst, unsafe.Add(r, startSize))
			continue
		}
		t := bytesRefOf(r)
		dst = binary.AppendUvarint(dst, uint64(t.len))
		if t.block != 0 {
			dst = append(dst, v.Bytes(t.block, int(t.len))...)
		}
	}
	return dst
}

// slicesIn is like slices but reads through a view. The slices must not be in a tree.
func (s *Store) slicesIn(h *head, v memory.View) (base unsafe.Pointer, n int) {
	n = int(h.count)
	if h.block == 0 {
		return unsafe.Add(unsafe.Pointer(h), headSize), n
	}
	first := int(*dropped(h))
	return unsafe.Add(unsafe.Pointer(unsafe.SliceData(v.Bytes(h.block, (first+n)*int(s.size)))), first*int(s.size)), n
}

// load implements entry.Field.Load.
func (s *Store) load(src []byte, _ bool, p entry.Ptr, a *memory.Arena, _ int64) error {
	count, k := binary.Uvarint(src)
	if k <= 0 || count > uint64(len(src)) {
		return fmt.Errorf("window slices: %w", errShort)
	}
	if s.field.Has(p) {
		s.clear(p, a)
	}
	rest, err := s.loadSlices(src[k:], int(count), p, a)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes follow the last slice", len(rest))
	}
	if err != nil {
		if s.field.Has(p) {
			s.clear(p, a)
		}
		return fmt.Errorf("window slices: %w", err)
	}
	return nil
}

// MaybeLoaded reports whether the current key's slice that starts at start may come from a snapshot.
// It is false for slices that are newer than all that the backend has loaded so far. A backend that
// keeps its state on disk also loads the slices that it has evicted.
func (s *Store) MaybeLoaded(start int64) bool { return start <= s.newestLoaded }

func (s *Store) loadSlices(src []byte, count int, p entry.Ptr, a *memory.Arena) ([]byte, error) {
	last := int64(math.MinInt64)
	for i := range count {
		if len(src) < startSize {
			return nil, errShort
		}
		start := int64(binary.LittleEndian.Uint64(src))
		if at, ok := s.windows.SliceStart(start); !ok || at != start || start <= last {
			return nil, fmt.Errorf("invalid slice start for %v: after %d comes %d", s.windows, last, start)
		}
		last, s.newestLoaded = start, max(s.newestLoaded, start)
		s.loaded.Add(start)
		acc, rest, err := s.cut(src[startSize:])
		if err != nil {
			return nil, err
		}
		src = rest
		if err := s.fill(s.insert(p, a, i, start), acc, a); err != nil {
			return nil, err
		}
	}
	return src, nil
}

// fill decodes a stored accumulator into a new slice.
func (s *Store) fill(r unsafe.Pointer, acc []byte, a *memory.Arena) error {
	if !s.flat {
		s.zero(unsafe.Add(r, startSize))
		return s.layout.LoadRaw(unsafe.Add(r, startSize), acc)
	}
	*bytesRefOf(r) = bytesRef{}
	if len(acc) > 0 {
		bytesRefOf(r).set(a, acc, len(acc))
	}
	return nil
}

// cut splits the first accumulator off src.
func (s *Store) cut(src []byte) (acc, rest []byte, err error) {
	var n, k int
	if s.flat {
		var long uint64
		long, k = binary.Uvarint(src)
		if k <= 0 || long > uint64(len(src)-k) {
			return nil, nil, errShort
		}
		n = int(long)
	} else {
		n = s.layout.Size()
	}
	if len(src)-k < n {
		return nil, nil, errShort
	}
	return src[k : k+n], src[k+n:], nil
}

// clear implements entry.Field.Clear.
func (s *Store) clear(p entry.Ptr, a *memory.Arena) {
	h := s.headOf(p)
	if h.block != 0 {
		s.partials.free(cacheOf(h), a)
	}
	if base, n := s.slices(p, a); base != nil {
		s.release(base, n, a)
		a.Free(h.block)
	} else {
		for r := range sequence.All(h.block, a.View(), s.size) {
			s.release(r, 1, a)
		}
		s.tree(h, a).Free()
	}
	*entry.Bits(p) &^= s.field.Bit
}

// touch implements entry.Field.Touch. It prefetches the newest slice, to which the next record most
// likely belongs.
func (s *Store) touch(p entry.Ptr, v memory.View) byte {
	h := s.headOf(p)
	if h.block == 0 && !s.flat || isTree(h) {
		return 0
	}
	base, n := s.slicesIn(h, v)
	r := s.slice(base, n-1)
	if !s.flat {
		return *(*byte)(r)
	}
	if t := bytesRefOf(r); t.block != 0 {
		return v.Bytes(t.block, 1)[0]
	}
	return 0
}
