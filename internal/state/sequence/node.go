package sequence

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// With their headers, an inner node takes 256 bytes, and a leaf of small items takes 1 KiB.
	fanout    = 30
	leafBytes = 1008
	// minLeaf is the capacity of a leaf of large items.
	minLeaf = 8

	nodeSize  = unsafe.Sizeof(node{})
	childSize = unsafe.Sizeof(child{})
)

// node is the start of a block. Its slots follow it: items if height is 0, and otherwise children.
// No node is empty.
type node struct{ used, height uint32 }

// child refers to a subtree and counts its items.
type child struct {
	block memory.Handle
	items uint32
}

func bytesAt(p unsafe.Pointer, n uintptr) []byte { return unsafe.Slice((*byte)(p), n) }

func itemsOf(children []child) (n int) {
	for _, c := range children {
		n += int(c.items)
	}
	return n
}

func (n *node) slot(i int, size uintptr) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(n), nodeSize+uintptr(i)*size)
}

// from returns the memory of the used slots from index i on.
func (n *node) from(i int, size uintptr) []byte {
	return bytesAt(n.slot(0, size), uintptr(n.used)*size)[uintptr(i)*size:]
}

func (n *node) children() []child { return unsafe.Slice((*child)(n.slot(0, childSize)), n.used) }

// locate returns the child that holds item i, and the item's index in it. The index after the last
// item belongs to the last child.
func (n *node) locate(i int) (k, within int) {
	children := n.children()
	for ; k < len(children)-1 && i >= int(children[k].items); k++ {
		i -= int(children[k].items)
	}
	return k, i
}

// cut removes the slots from i to j-1.
func (n *node) cut(i, j int, size uintptr) {
	copy(n.from(i, size), n.from(j, size))
	n.used -= uint32(j - i)
}

// extend appends a copy of the slots of other from index i on.
func (n *node) extend(other *node, i int, size uintptr) {
	end := int(n.used)
	n.used += other.used - uint32(i)
	copy(n.from(end, size), other.from(i, size))
}

func (t Tree) node(h memory.Handle) *node { return (*node)(t.Arena.At(h)) }

// slots returns the size and the number of the slots of a node.
func (t Tree) slots(height uint32) (size uintptr, capacity uint32) {
	if height > 0 {
		return childSize, fanout
	}
	return t.Size, max(minLeaf, leafBytes/uint32(t.Size))
}

func (t Tree) newNode(height uint32) memory.Handle {
	size, capacity := t.slots(height)
	h := t.Arena.Alloc(int(nodeSize + size*uintptr(capacity)))
	*t.node(h) = node{height: height}
	return h
}

// own returns the node *h for a change. It replaces a node that a pending snapshot reads with a copy.
func (t Tree) own(h *memory.Handle) *node {
	if old := *h; !t.Arena.Writable(old) {
		n := t.node(old)
		size, _ := t.slots(n.height)
		*h = t.newNode(n.height)
		t.node(*h).extend(n, 0, size)
		t.Arena.Free(old)
	}
	return t.node(*h)
}

// describe returns the slot for a node in its parent.
func (t Tree) describe(h memory.Handle) child {
	n := t.node(h)
	if n.height == 0 {
		return child{h, n.used}
	}
	return child{h, uint32(itemsOf(n.children()))}
}

// first returns the first item of a subtree.
func (t Tree) first(h memory.Handle) unsafe.Pointer {
	n := t.node(h)
	for n.height > 0 {
		n = t.node(n.children()[0].block)
	}
	return n.slot(0, t.Size)
}

// insert adds an item to the subtree *h. If that splits the node *h, sibling is its second part.
func (t Tree) insert(h *memory.Handle, i int) (item unsafe.Pointer, sibling memory.Handle) {
	n := t.own(h)
	if n.height == 0 {
		return t.addSlot(n, i)
	}
	k, within := n.locate(i)
	c := &n.children()[k]
	c.items++
	if item, sibling = t.insert(&c.block, within); sibling == 0 {
		return item, 0
	}
	second := t.describe(sibling)
	c.items -= second.items
	slot, sibling := t.addSlot(n, k+1)
	*(*child)(slot) = second
	return item, sibling
}

// addSlot adds a slot at index i of a writable node. If the node is full, sibling is its second part.
func (t Tree) addSlot(n *node, i int) (slot unsafe.Pointer, sibling memory.Handle) {
	size, capacity := t.slots(n.height)
	if n.used == capacity {
		keep := int(capacity / 2)
		if n.height == 0 && i == int(capacity) { // Only the last leaf is appended to, and it stays full.
			keep = i
		}
		sibling = t.newNode(n.height)
		t.node(sibling).extend(n, keep, size)
		n.used = uint32(keep)
		if i >= keep {
			n, i = t.node(sibling), i-keep
		}
	}
	n.used++
	copy(n.from(i+1, size), n.from(i, size))
	return n.slot(i, size), sibling
}

// remove removes up to limit items from index i of the subtree *h, as far as they are in one leaf, and
// returns their number. It may leave the node *h empty.
func (t Tree) remove(h *memory.Handle, i, limit int) (removed int) {
	n := t.own(h)
	if n.height == 0 {
		removed = min(limit, int(n.used)-i)
		n.cut(i, i+removed, t.Size)
		return removed
	}
	k, within := n.locate(i)
	c := &n.children()[k]
	removed = t.remove(&c.block, within, limit)
	c.items -= uint32(removed)
	if c.items == 0 {
		t.Arena.Free(c.block)
		n.cut(k, k+1, childSize)
	}
	t.mergeIfSparse(n, k)
	t.mergeIfSparse(n, k-1)
	return removed
}

// mergeIfSparse merges the children k and k+1 of a writable node, if both exist and together fill at
// most three quarters of a node. This keeps the memory in proportion to the items.
func (t Tree) mergeIfSparse(n *node, k int) {
	if k < 0 || k+1 >= int(n.used) {
		return
	}
	left, right := &n.children()[k], n.children()[k+1]
	size, capacity := t.slots(n.height - 1)
	if t.node(left.block).used+t.node(right.block).used > capacity*3/4 {
		return
	}
	t.own(&left.block).extend(t.node(right.block), 0, size)
	left.items += right.items
	t.Arena.Free(right.block)
	n.cut(k+1, k+2, childSize)
}

func (t Tree) free(h memory.Handle) {
	if n := t.node(h); n.height > 0 {
		for _, c := range n.children() {
			t.free(c.block)
		}
	}
	t.Arena.Free(h)
}

// walk yields the items of a subtree, and reports whether yield has always returned true.
func walk(h memory.Handle, v memory.View, itemSize uintptr, yield func(unsafe.Pointer) bool) bool {
	n, size := *(*node)(unsafe.Pointer(&v.Bytes(h, int(nodeSize))[0])), itemSize
	if n.height > 0 {
		size = childSize
	}
	more := true
	for slots := v.Bytes(h, int(nodeSize+uintptr(n.used)*size))[nodeSize:]; more && len(slots) > 0; slots = slots[size:] {
		slot := unsafe.Pointer(&slots[0])
		if n.height == 0 {
			more = yield(slot)
		} else {
			more = walk((*child)(slot).block, v, itemSize, yield)
		}
	}
	return more
}
