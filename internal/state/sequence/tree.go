// Package sequence stores long sequences of fixed-size items in an arena, as copy-on-write B+ trees
// that are addressed by index.
//
// The timers, window rows and slices of a key are sorted arrays, which are fastest for few items and
// for changes at their ends. An array becomes a Tree when a change would shift more than MaxShift
// items, and becomes an array again at Few items. Stored formats do not depend on the form.
package sequence

import (
	"iter"
	"sort"
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// MaxShift is the usual limit on the number of items that one change may shift in an array.
	MaxShift = 256
	// Few is the number of items at which a tree becomes an array again.
	Few = 16
)

// Tree gives the arena's owner access to a sequence. An operation on one item takes logarithmic time,
// and changes no block that a pending snapshot reads. The caller counts the items.
//
// A pointer to an item is valid until the next Insert or Remove. A pointer from At does not reflect
// a later Write.
type Tree struct {
	// Root points to the handle of the root, which is 0 for an empty sequence.
	Root  *memory.Handle
	Arena *memory.Arena
	// Size is the size of an item in bytes, a multiple of 8.
	Size uintptr
}

// FromArray replaces the block *Root with a tree of the n items at first, which may be in that block.
func (t Tree) FromArray(first unsafe.Pointer, n int) {
	array := *t.Root
	*t.Root = 0
	for i := range n {
		copy(bytesAt(t.Insert(i), t.Size), bytesAt(unsafe.Add(first, uintptr(i)*t.Size), t.Size))
	}
	t.Arena.Free(array)
}

// ToArray replaces the tree, which must have n items, with a block that holds them.
func (t Tree) ToArray(n int) {
	array := t.Arena.Alloc(n * int(t.Size))
	to := t.Arena.Bytes(array, n*int(t.Size))
	for item := range All(*t.Root, t.Arena.View(), t.Size) {
		to = to[copy(to, bytesAt(item, t.Size)):]
	}
	t.Free()
	*t.Root = array
}

// At returns item i, for reading only.
func (t Tree) At(i int) unsafe.Pointer {
	n := t.node(*t.Root)
	for n.height > 0 {
		var k int
		k, i = n.locate(i)
		n = t.node(n.children()[k].block)
	}
	return n.slot(i, t.Size)
}

// Write returns item i, to be changed in place.
func (t Tree) Write(i int) unsafe.Pointer {
	n := t.own(t.Root)
	for n.height > 0 {
		var k int
		k, i = n.locate(i)
		n = t.own(&n.children()[k].block)
	}
	return n.slot(i, t.Size)
}

// Search returns the index of the first item for which reached is true, or the number of items.
// reached must also be true for all later items.
func (t Tree) Search(reached func(item unsafe.Pointer) bool) (i int) {
	if *t.Root == 0 {
		return 0
	}
	n := t.node(*t.Root)
	for n.height > 0 {
		children := n.children()
		k := sort.Search(len(children)-1, func(k int) bool { return reached(t.first(children[k+1].block)) })
		i += itemsOf(children[:k])
		n = t.node(children[k].block)
	}
	return i + sort.Search(int(n.used), func(k int) bool { return reached(n.slot(k, t.Size)) })
}

// Insert adds an item at index i and returns it. Its content is undefined.
func (t Tree) Insert(i int) unsafe.Pointer {
	if *t.Root == 0 {
		*t.Root = t.newNode(0)
	}
	item, sibling := t.insert(t.Root, i)
	if sibling != 0 {
		root := t.newNode(t.node(sibling).height + 1)
		n := t.node(root)
		n.used = 2
		copy(n.children(), []child{t.describe(*t.Root), t.describe(sibling)})
		*t.Root = root
	}
	return item
}

// Remove removes the items from i to j-1.
func (t Tree) Remove(i, j int) {
	for i < j {
		j -= t.remove(t.Root, i, j-i)
		n := t.node(*t.Root)
		for ; n.height > 0 && n.used == 1; n = t.node(*t.Root) {
			only := n.children()[0].block
			t.Arena.Free(*t.Root)
			*t.Root = only
		}
		if n.used == 0 {
			t.Free()
		}
	}
}

// Free removes all items.
func (t Tree) Free() {
	if *t.Root != 0 {
		t.free(*t.Root)
		*t.Root = 0
	}
}

// All iterates over the items of a tree, read through a view.
func All(root memory.Handle, v memory.View, size uintptr) iter.Seq[unsafe.Pointer] {
	return func(yield func(unsafe.Pointer) bool) {
		if root != 0 {
			walk(root, v, size, yield)
		}
	}
}

// Int64s reads a sequence of int64s in either form. It is valid until the sequence changes.
type Int64s struct {
	Len int
	// Array is nil if Tree holds the items.
	Array []int64
	Tree  Tree
}

// At returns item i.
func (s Int64s) At(i int) int64 {
	if s.Array != nil {
		return s.Array[i]
	}
	return *(*int64)(s.Tree.At(i))
}
