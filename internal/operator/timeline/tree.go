package timeline

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/memory"
)

// Item is a record of a timeline. In an inner node it refers to a child instead.
type Item struct {
	// Time orders the records. Note is for the operator.
	Time, Note int64
	// The location of a child has only a block.
	location
}

func child(time int64, h memory.Handle) Item { return Item{Time: time, location: location{block: h}} }

const (
	fanout = 64
	// firstItems is the room of the root that replaces a single record.
	firstItems = 4
	// maxDepth is more than the number of levels that fit into an arena.
	maxDepth = 10
	itemSize = int(unsafe.Sizeof(Item{}))
	nodeHead = int(unsafe.Sizeof(node{}))
)

// node is the start of a block. Room for items follows it, of which first to end-1 are in use.
type node struct{ first, end uint32 }

// room returns the items before end, including those that were removed.
func (n *node) room() []Item {
	return unsafe.Slice((*Item)(unsafe.Add(unsafe.Pointer(n), nodeHead)), n.end)
}

func (n *node) items() []Item { return n.room()[n.first:] }

func nodeAt(a *memory.Arena, h memory.Handle) *node { return (*node)(a.At(h)) }

// newNode returns a node with room for n items that holds a copy of items.
func newNode(a *memory.Arena, n int, items ...Item) memory.Handle {
	h := a.Alloc(nodeHead + n*itemSize)
	to := nodeAt(a, h)
	*to = node{end: uint32(len(items))}
	copy(to.room(), items)
	return h
}

func capacity(a *memory.Arena, h memory.Handle) int {
	return min((a.Cap(h)-nodeHead)/itemSize, fanout)
}

// move replaces the node *h with a writable copy that has room for n items.
func move(a *memory.Arena, h *memory.Handle, n int) {
	old := *h
	*h = newNode(a, n, nodeAt(a, old).items()...)
	a.Free(old)
}

// own makes the node *h writable and returns it. The positions in its items do not change.
func own(a *memory.Arena, h *memory.Handle) *node {
	if !a.Writable(*h) {
		move(a, h, capacity(a, *h))
	}
	return nodeAt(a, *h)
}

// after returns the position of the first item whose time is after t.
func after(items []Item, t int64) int {
	low, high := 0, len(items)
	if high == 0 || items[high-1].Time <= t {
		return high
	}
	for low < high {
		if mid := int(uint(low+high) >> 1); items[mid].Time <= t {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

// from returns the position of the first item whose time is t or later.
func from(items []Item, t int64) int {
	if len(items) == 0 || items[0].Time >= t {
		return 0
	}
	return after(items, t-1)
}

// tree is the part of a timeline that is stored in the key's entry.
type tree struct {
	// root is 0 for a single record without a note, which has the time below and is alone in the tail.
	root memory.Handle
	// height is the number of levels above the leaves.
	height uint32
	count  uint32
	tail   tail
	time   int64
}

// single returns the record of a tree that has no root.
func (t *tree) single() Item {
	return Item{Time: t.time, location: location{t.tail.block, segmentHead<<16 | uint32(t.tail.used-segmentHead)}}
}

// needRoot moves a single record to a root.
func (t *tree) needRoot(a *memory.Arena) {
	if t.root == 0 {
		t.root = newNode(a, firstItems, t.single())
	}
}

// add inserts a record after all records with the same time. The tree must be empty or have a root.
func (t *tree) add(a *memory.Arena, it Item) {
	t.count++
	if t.root == 0 {
		t.time = it.Time
		if it != t.single() {
			t.root = newNode(a, 2, it)
		}
		return
	}
	if sibling := insert(a, &t.root, t.height, it, true); sibling.block != 0 {
		t.root = newNode(a, 8, child(0, t.root), sibling)
		t.height++
	}
}

// insert adds a record below the node *h. last is true if the node is the last of its level. If the
// node splits, insert returns the item for its new right sibling.
func insert(a *memory.Arena, h *memory.Handle, height uint32, it Item, last bool) (sibling Item) {
	items := own(a, h).items()
	if height == 0 {
		return place(a, h, after(items, it.Time), it, last)
	}
	i := after(items[1:], it.Time)
	if it = insert(a, &items[i].block, height-1, it, last && i == len(items)-1); it.block == 0 {
		return Item{}
	}
	return place(a, h, i+1, it, last)
}

// place inserts an item at position i of the writable node *h; see insert.
func place(a *memory.Arena, h *memory.Handle, i int, it Item, last bool) (sibling Item) {
	n := nodeAt(a, *h)
	if int(n.end) == capacity(a, *h) {
		switch used := len(n.items()); {
		case used == fanout:
			return split(a, h, i, it, last)
		case n.first == 0:
			move(a, h, min(4*used, fanout))
			n = nodeAt(a, *h)
		default:
			copy(n.room(), n.items())
			*n = node{end: uint32(used)}
		}
	}
	n.end++
	items := n.items()
	if i < len(items)-1 {
		copy(items[i+1:], items[i:])
	}
	items[i] = it
	return Item{}
}

// split is place for a full node. Records that arrive in order leave full nodes behind them.
func split(a *memory.Arena, h *memory.Handle, i int, it Item, last bool) (sibling Item) {
	if last && i == fanout {
		return child(it.Time, newNode(a, fanout, it))
	}
	const half = fanout / 2
	n := nodeAt(a, *h)
	sibling = child(n.items()[half].Time, newNode(a, fanout, n.items()[half:]...))
	n.end = half
	if i <= half {
		place(a, h, i, it, false)
	} else {
		place(a, &sibling.block, i-half, it, false)
	}
	return sibling
}

// remove removes the first records, up to and including a time and at most limit of them, which is positive.
func (t *tree) remove(a *memory.Arena, through int64, limit uint32) {
	if t.root == 0 {
		if t.time <= through {
			a.Free(t.tail.block)
			t.count = 0
		}
		return
	}
	t.count -= t.removeBelow(a, &t.root, t.height, through, limit)
	for t.root != 0 && t.height > 0 {
		items := nodeAt(a, t.root).items()
		if len(items) > 1 {
			return
		}
		old := t.root
		t.root, t.height = items[0].block, t.height-1
		a.Free(old)
	}
}

// removeBelow is remove for the node *h. If the node becomes empty, it is freed and *h becomes 0.
func (t *tree) removeBelow(a *memory.Arena, h *memory.Handle, height uint32, through int64, limit uint32) (removed uint32) {
	items := nodeAt(a, *h).items()
	// gone is the number of items to remove, and next is the child after them.
	gone, next := 0, memory.Handle(0)
	if height == 0 {
		removed = min(uint32(after(items, through)), limit)
		gone = int(removed)
		t.tail.release(a, items[:gone])
	} else {
		for ; gone < len(items); gone++ {
			next = items[gone].block
			removed += t.removeBelow(a, &next, height-1, through, limit-removed)
			if next != 0 {
				break
			}
		}
	}
	if gone == len(items) {
		a.Free(*h)
		*h = 0
	} else if removed > 0 {
		n := own(a, h)
		n.first += uint32(gone)
		if height > 0 {
			n.items()[0].block = next
		}
	}
	return removed
}

// each calls fn with each record, in order.
func (t *tree) each(v memory.View, fn func(Item)) {
	if t.root == 0 {
		fn(t.single())
		return
	}
	eachLeaf(v, t.root, t.height, func(items []Item) {
		for _, it := range items {
			fn(it)
		}
	})
}

// eachLeaf calls fn with the items of each leaf below a node, in order.
func eachLeaf(v memory.View, h memory.Handle, height uint32, fn func([]Item)) {
	items := (*node)(unsafe.Pointer(unsafe.SliceData(v.Bytes(h, nodeHead)))).items()
	if height == 0 {
		fn(items)
		return
	}
	for i := range items {
		eachLeaf(v, items[i].block, height-1, fn)
	}
}
