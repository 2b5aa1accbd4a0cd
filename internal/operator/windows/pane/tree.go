package pane

import (
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
)

// treeFlag replaces the count of dropped slices if the block is the root of a tree.
const treeFlag = math.MaxUint32

func isTree(h *head) bool { return h.block != 0 && *dropped(h) == treeFlag }

// maxShift allows for disorder of a window's length, up to 64 KiB of slices. A key of a long sliding
// window would never leave a tree, in which each of its results costs several lookups.
func maxShift(w windowkind.Assigner, size uintptr) int {
	return max(sequence.MaxShift, min(w.MaxSlices(), 64<<10/int(size)))
}

// locator finds slices in either form. It has no type parameter, so that slice can be inlined.
type locator struct {
	// size is the size of a slice in bytes.
	size  uintptr
	field *entry.Field
	cur   *entry.Cursor
}

// slice returns slice i of the array at base. If base is nil, it returns slice i of the current key's
// tree, for reading only.
func (l *locator) slice(base unsafe.Pointer, i int) unsafe.Pointer {
	if base == nil {
		return l.sliceInTree(i)
	}
	return unsafe.Add(base, uintptr(i)*l.size)
}

func (l *locator) sliceInTree(i int) unsafe.Pointer { return l.currentTree().At(i) }

func (l *locator) currentTree() sequence.Tree {
	return l.tree((*head)(l.field.At(l.cur.P)), l.cur.Arena)
}

func (l *locator) tree(h *head, a *memory.Arena) sequence.Tree {
	return sequence.Tree{Root: &h.block, Arena: a, Size: l.size}
}

// searchTree is Store.search for the current key's tree of n slices.
func (l *locator) searchTree(n int, start int64) (i int, found bool) {
	t := l.currentTree()
	i = t.Search(func(r unsafe.Pointer) bool { return *startOf(r) >= start })
	return i, i < n && *startOf(t.At(i)) == start
}

// insertInTree is Store.insert for a tree. If base is not nil, it first makes a tree of the array there.
func (l *locator) insertInTree(h *head, a *memory.Arena, base unsafe.Pointer, i int, start int64) unsafe.Pointer {
	if base != nil {
		l.tree(h, a).FromArray(base, int(h.count))
		*dropped(h) = treeFlag
	}
	r := l.tree(h, a).Insert(i)
	h.count++
	*startOf(r) = start
	return r
}
