// Package foldtree keeps partial aggregates over rows that are sorted by key, so that the aggregate of
// all rows costs logarithmic work after a row has changed. It needs only an associative merge.
//
// The tree is a B+ tree whose leaves are ranges of keys. The caller stores the rows and the nodes.
// Empty nodes are removed, and other nodes are never joined, so the height is logarithmic in the number
// of insertions. An update holds at most two nodes of each level in memory.
package foldtree

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/state/accformat"
)

// Fanout is the number of children of a new node and of rows of a new leaf. Twice as many are split.
const Fanout = 8

// Rows is the caller's side of a tree. Keys and accumulators are encoded.
type Rows interface {
	// Compare orders two keys.
	Compare(a, b []byte) int
	// Fold divides the rows of a range into runs of less than 2*Fanout rows, and passes the first key
	// and the accumulator of each run to leaf, which keeps both. from is inclusive, to is exclusive,
	// and nil is no bound.
	Fold(from, to []byte, leaf func(first, acc []byte) error) error
	// Merge merges accumulators in order into a new one.
	Merge(accs [][]byte) ([]byte, error)
}

// Nodes stores the nodes of a tree. Get returns a copy, and Put stores a copy.
type Nodes interface {
	Get(id int64) ([]byte, bool, error)
	Put(id int64, node []byte) error
	Remove(id int64) error
}

// Root identifies a tree. The zero Root has no nodes, and its first update folds all rows.
type Root struct {
	// ID is the root node, and Height is the number of levels of nodes.
	ID, Height int64
	// LastID is the highest id that a node has had.
	LastID int64
}

// child covers the keys from first up to the first key of the next child of its level. The first
// child of a level has no lower bound.
type child struct {
	// id is 0 for a leaf.
	id         int64
	first, acc []byte
}

// Updater updates trees, one at a time.
type Updater struct {
	Rows  Rows
	Nodes Nodes

	root *Root
	// open holds, by height, the children that have no parent yet.
	open [][]child
	// free holds the ids of the nodes that the update has taken apart.
	free   []int64
	accs   [][]byte
	buffer []byte
}

// Update folds the leaves of the changed keys again, and returns the accumulator of all rows. It sorts
// changed, which must not be empty unless the tree has no nodes. ok is false if there are no rows.
func (u *Updater) Update(root *Root, changed [][]byte) (acc []byte, ok bool, err error) {
	slices.SortFunc(changed, u.Rows.Compare)
	u.root, u.free = root, u.free[:0]
	for height := range u.open {
		u.open[height] = u.open[height][:0]
	}
	if err := u.visit(root.ID, int(root.Height), nil, nil, changed); err != nil {
		return nil, false, err
	}
	root.ID, root.Height = 0, 0
	for height := 0; height < len(u.open) && !ok; height++ {
		higher := slices.ContainsFunc(u.open[height+1:], func(level []child) bool { return len(level) > 0 })
		if level := u.open[height]; len(level) == 1 && !higher {
			root.ID = level[0].id
			root.Height = int64(height)
			acc = level[0].acc
			ok = true
		} else if err := u.closeAll(height); err != nil {
			return nil, false, err
		}
	}
	for _, id := range u.free {
		if err := u.Nodes.Remove(id); err != nil {
			return nil, false, err
		}
	}
	return acc, ok, nil
}

// visit takes a node apart and pushes its updated children. For a leaf, it pushes the new leaves.
func (u *Updater) visit(id int64, height int, from, to []byte, changed [][]byte) error {
	if height == 0 {
		return u.Rows.Fold(from, to, func(first, acc []byte) error { return u.push(0, child{0, first, acc}) })
	}
	node, _, err := u.Nodes.Get(id)
	if err != nil {
		return err
	}
	children, err := decode(make([]child, 0, 2*Fanout), node)
	if err != nil {
		return err
	}
	u.free = append(u.free, id)
	for i, c := range children {
		end, n := to, len(changed)
		if i+1 < len(children) {
			end = children[i+1].first
			n, _ = slices.BinarySearchFunc(changed, end, u.Rows.Compare)
		}
		if n == 0 {
			err = u.push(height-1, c)
		} else if err = u.visit(c.id, height-1, from, end, changed[:n]); err == nil && height > 1 {
			err = u.closeAll(height - 2)
		}
		if err != nil {
			return err
		}
		from, changed = end, changed[n:]
	}
	return nil
}

func (u *Updater) push(height int, c child) error {
	for len(u.open) <= height {
		u.open = append(u.open, nil)
	}
	u.open[height] = append(u.open[height], c)
	if len(u.open[height]) < 2*Fanout {
		return nil
	}
	return u.close(height, Fanout)
}

func (u *Updater) closeAll(height int) error {
	if height >= len(u.open) || len(u.open[height]) == 0 {
		return nil
	}
	return u.close(height, len(u.open[height]))
}

// close stores the first n open children of a height as a node.
func (u *Updater) close(height, n int) (err error) {
	parent := child{first: u.open[height][0].first}
	u.accs, u.buffer = u.accs[:0], u.buffer[:0]
	for _, c := range u.open[height][:n] {
		u.accs, u.buffer = append(u.accs, c.acc), c.appendTo(u.buffer)
	}
	u.open[height] = slices.Delete(u.open[height], 0, n)
	if parent.acc, err = u.Rows.Merge(u.accs); err != nil {
		return err
	}
	if last := len(u.free) - 1; last >= 0 {
		parent.id, u.free = u.free[last], u.free[:last]
	} else {
		u.root.LastID++
		parent.id = u.root.LastID
	}
	if err := u.Nodes.Put(parent.id, u.buffer); err != nil {
		return err
	}
	return u.push(height+1, parent)
}

// childHeader is the size of a child's id and of the lengths of its key and its accumulator.
const childHeader = 8 + 4 + 4

func (c child) appendTo(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(c.id))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(c.first)))
	dst = binary.LittleEndian.AppendUint32(dst, accformat.Length(len(c.acc)))
	return append(append(dst, c.first...), c.acc...)
}

var errCorrupt = errors.New("a node of partial aggregates is missing or corrupt; a restart computes it again")

// decode appends the children of a node, which alias it.
func decode(dst []child, node []byte) ([]child, error) {
	for len(node) >= childHeader {
		keyEnd := childHeader + int64(binary.LittleEndian.Uint32(node[8:]))
		end := keyEnd + int64(binary.LittleEndian.Uint32(node[12:]))
		if end > int64(len(node)) {
			break
		}
		dst = append(dst, child{int64(binary.LittleEndian.Uint64(node)), node[childHeader:keyEnd], node[keyEnd:end:end]})
		if node = node[end:]; len(node) == 0 {
			return dst, nil
		}
	}
	return nil, errCorrupt
}
