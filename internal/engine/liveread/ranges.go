package liveread

import (
	"bytes"
	"cmp"
	"slices"
)

// rangeNode is a node of an interval tree of watchers, and nil is the empty tree. The tree is a treap that is sorted by
// the lower bounds, so a change finds its watchers without a visit to the others.
type rangeNode struct {
	*watcher
	left, right *rangeNode
	// upper is the highest upper bound in the subtree, and nil if a range has none.
	upper []byte
}

func (w *watcher) before(other *watcher) bool {
	return cmp.Or(bytes.Compare(w.bounds.Lower, other.bounds.Lower), cmp.Compare(w.number, other.number)) < 0
}

// link gives n new children, and returns n.
func (n *rangeNode) link(left, right *rangeNode) *rangeNode {
	n.left, n.right = left, right
	n.upper = n.bounds.Upper
	for _, c := range [...]*rangeNode{left, right} {
		if c != nil && n.upper != nil && (c.upper == nil || bytes.Compare(c.upper, n.upper) > 0) {
			n.upper = c.upper
		}
	}
	return n
}

// split returns the trees of the watchers before and after w. Neither has w.
func (n *rangeNode) split(w *watcher) (before, after *rangeNode) {
	switch {
	case n == nil:
		return nil, nil
	case n.watcher == w:
		return n.left, n.right
	case n.before(w):
		before, after = n.right.split(w)
		return n.link(n.left, before), after
	}
	before, after = n.left.split(w)
	return before, n.link(after, n.right)
}

// concat is the inverse of split.
func concat(before, after *rangeNode) *rangeNode {
	switch {
	case before == nil || after == nil:
		return cmp.Or(before, after)
	case before.priority > after.priority:
		return before.link(before.left, concat(before.right, after))
	}
	return after.link(concat(before, after.left), after.right)
}

func (n *rangeNode) with(w *watcher) *rangeNode {
	before, after := n.split(w)
	return concat(concat(before, &rangeNode{watcher: w, upper: w.bounds.Upper}), after)
}

func (n *rangeNode) without(w *watcher) *rangeNode { return concat(n.split(w)) }

func (n *rangeNode) each(visit func(*watcher)) {
	for ; n != nil; n = n.right {
		n.left.each(visit)
		visit(n.watcher)
	}
}

// eachAffected visits the watchers whose range contains one of the sorted changes.
func (n *rangeNode) eachAffected(changes []change, visit func(*watcher)) {
	for ; n != nil && len(changes) > 0 && (n.upper == nil || bytes.Compare(changes[0].key, n.upper) < 0); n = n.right {
		n.left.eachAffected(changes, visit)
		changes = changesFrom(changes, n.bounds.Lower)
		if len(changes) > 0 && n.bounds.Contains(changes[0].key) {
			visit(n.watcher)
		}
	}
}

// changesFrom returns the sorted changes from a key on.
func changesFrom(changes []change, key []byte) []change {
	first, _ := slices.BinarySearchFunc(changes, key, func(c change, key []byte) int { return bytes.Compare(c.key, key) })
	return changes[first:]
}
