package pane

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// run is a read-only view of the slices of the current key, for code that does not know the type of the
// accumulator.
type run struct {
	// base is nil if the slices are in a tree.
	base    unsafe.Pointer
	n       int
	size    uintptr
	flat    bool
	arena   *memory.Arena
	locator *locator
}

func (r *run) start(i int) int64 {
	if r.base == nil {
		return r.startInTree(i)
	}
	return *(*int64)(unsafe.Add(r.base, uintptr(i)*r.size))
}

// startInTree is a separate call so that start can be inlined.
//
//go:noinline
func (r *run) startInTree(i int) int64 { return *startOf(r.locator.sliceInTree(i)) }

// acc returns the bytes of a flat accumulator, or the memory of any other accumulator.
func (r *run) acc(i int) []byte {
	at := r.locator.slice(r.base, i)
	if r.flat {
		return bytesRefOf(at).bytes(r.arena)
	}
	return unsafe.Slice((*byte)(at), r.size)[startSize:]
}

// seek returns the index of the first slice that does not start before start. It first tries hint
// and the two indexes before it, because a slide expires at most two slices.
func (r *run) seek(start int64, hint int) int {
	for i := min(hint, r.n); i >= max(hint-2, 0); i-- {
		if i == 0 || r.start(i-1) < start {
			if i == r.n || r.start(i) >= start {
				return i
			}
			break
		}
	}
	low, high := 0, r.n
	for low < high {
		if mid := int(uint(low+high) / 2); r.start(mid) < start {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}
