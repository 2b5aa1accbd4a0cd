// Package memtree implements ordered.Store with a copy-on-write B-tree on the Go heap. Readers take no lock, and the
// garbage collector frees what only closed snapshots have used.
package memtree

import (
	"bytes"
	"fmt"

	"github.com/tidwall/btree"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
)

const (
	// degree keeps the nodes small, because the first change after a snapshot copies its path.
	degree = 16
	// entryBytes estimates what an entry needs beyond its key and its value, in a node that is half full.
	entryBytes = 80
	// chargeStep is the unit in which the tree takes memory from the budget.
	chargeStep = 64 << 10
)

// entry has the value in the capacity after its key. rank spares most comparisons a cache miss.
type entry struct {
	rank uint64
	key  []byte
}

func entryOf(key []byte) entry { return entry{keygroup.Order{}.Rank(key), key} }

func (e entry) value() []byte { return e.key[len(e.key):cap(e.key)] }

func (e entry) size() int64 { return int64(cap(e.key)+cap(e.key)/8) + entryBytes }

func less(a, b entry) bool {
	if a.rank != b.rank {
		return a.rank < b.rank
	}
	return bytes.Compare(a.key, b.key) < 0
}

type store struct {
	tree    *btree.BTreeG[entry]
	pool    *memory.Pool
	account *memory.Account
	// charged is the part of the budget that the store has taken for its used bytes.
	used, charged int64
}

// New returns an empty store, whose entries count against the budget of the pool.
func New(pool *memory.Pool, operator string) ordered.Store {
	return &store{
		tree: btree.NewBTreeGOptions(less, btree.Options{Degree: degree, NoLocks: true}),
		pool: pool, account: pool.OpenAccount(operator, fmt.Sprintf("operator %q sorted rows", operator)),
	}
}

func (s *store) Put(key, value []byte) error {
	e := entryOf(append(make([]byte, 0, len(key)+len(value)), key...))
	copy(e.value(), value)
	if old, replaced := s.tree.Set(e); replaced {
		return s.grow(e.size() - old.size())
	}
	return s.grow(e.size())
}

func (s *store) Delete(key []byte) error {
	if old, deleted := s.tree.Delete(entryOf(key)); deleted {
		return s.grow(-old.size())
	}
	return nil
}

func (s *store) grow(bytes int64) error {
	s.used += bytes
	if s.used <= s.charged && s.used > s.charged-2*chargeStep {
		return nil
	}
	needed := (s.used + chargeStep - 1) / chargeStep * chargeStep
	if err := s.pool.Charge(needed - s.charged); err != nil {
		return err
	}
	s.charged = needed
	s.account.Set(needed)
	return nil
}

func (s *store) Snapshot() (ordered.Snapshot, error) { return snapshot{s.tree.Copy()}, nil }

func (s *store) Close() {
	_ = s.pool.Charge(-s.charged) // Returning memory cannot fail.
	s.pool.CloseAccount(s.account)
	s.tree = nil
}

type snapshot struct{ tree *btree.BTreeG[entry] }

func (s snapshot) Get(key []byte, found func(value []byte)) error {
	if e, ok := s.tree.Get(entryOf(key)); ok {
		found(e.value())
	}
	return nil
}

func (s snapshot) Walk(b ordered.Bounds, descending bool) (ordered.Cursor, error) {
	return &cursor{at: s.tree.Iter(), bounds: b, descending: descending}, nil
}

func (snapshot) Close() {}

type cursor struct {
	at                btree.IterG[entry]
	bounds            ordered.Bounds
	descending, begun bool
}

func (c *cursor) Next() (key, value []byte, ok bool) {
	if !c.move() {
		return nil, nil, false
	}
	e := c.at.Item()
	return e.key[:len(e.key):len(e.key)], e.value(), c.bounds.Contains(e.key)
}

func (c *cursor) move() bool {
	begun := c.begun
	c.begun = true
	switch {
	case begun && c.descending:
		return c.at.Prev()
	case begun:
		return c.at.Next()
	case !c.descending:
		return c.at.Seek(entryOf(c.bounds.Lower))
	case c.bounds.Upper != nil && c.at.Seek(entryOf(c.bounds.Upper)):
		return c.at.Prev()
	}
	return c.at.Last()
}

func (c *cursor) Close() error {
	c.at.Release()
	return nil
}
