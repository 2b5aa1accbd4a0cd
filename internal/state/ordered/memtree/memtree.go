// Package memtree implements ordered.Sharer in state memory, so that all versions of its entries count against the
// budget and the garbage collector needs no room for them.
//
// The entries are packed into pages (page.go), which are blocks of an arena. A copy-on-write B-tree on the Go heap
// finds the page of a key. Readers take no lock (snapshot.go).
//
// # Invariants
//
//   - The keys of a page are not before its bound, and are before the bound of the next page.
//   - A block that an open snapshot contains is neither changed nor freed (generation.go).
package memtree

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/tidwall/btree"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
)

const (
	// degree keeps the nodes small, because the first change after a snapshot copies its path.
	degree = 16
	// leafBytes estimates what a leaf needs beyond its bound, with the gaps in its node and room for the collector.
	leafBytes = 128
	// chargeStep is the unit in which the index takes memory from the budget.
	chargeStep = 4 << 10
)

// leaf is the place of a page in the index. rank spares most comparisons a cache miss.
type leaf struct {
	rank  uint64
	bound []byte
	// block is 0 if the leaf is not in the index.
	block memory.Handle
}

func leafAt(bound []byte) leaf { return leaf{rank: keygroup.Order{}.Rank(bound), bound: bound} }

func (l leaf) size() int64 { return leafBytes + 2*int64(len(l.bound)) }

func (l leaf) page(v memory.View) page {
	return v.Bytes(l.block, page(v.Bytes(l.block, headerBytes)).size())
}

func less(a, b leaf) bool {
	if a.rank != b.rank {
		return a.rank < b.rank
	}
	return bytes.Compare(a.bound, b.bound) < 0
}

// leafOf returns the leaf to which a key belongs, or the zero leaf if the key is before all bounds.
func leafOf(index *btree.BTreeG[leaf], key []byte) (found leaf) {
	index.Descend(leafAt(key), func(l leaf) bool {
		found = l
		return false
	})
	return found
}

type store struct {
	generations
	index *btree.BTreeG[leaf]
	// convert is the argument of Share.
	convert func(dst, block []byte) []byte

	pool    *memory.Pool
	account *memory.Account
	// charged is the part of the budget that the store has taken for indexBytes.
	indexBytes, charged int64

	// These buffers hold a page, an entry and a reference while they are built.
	buffer, entry, reference []byte
}

// New returns an empty store, whose memory counts against the budget of the pool. After an error, it can only be closed.
func New(pool *memory.Pool, operator string) ordered.Store {
	s := &store{
		generations: generations{current: 1, pages: memory.NewArena(pool)},
		index:       btree.NewBTreeGOptions(less, btree.Options{Degree: degree, NoLocks: true}),
		pool:        pool, account: pool.OpenAccount(operator, fmt.Sprintf("operator %q sorted rows", operator)),
	}
	s.pages.OnGrowth(s.report)
	return s
}

func (s *store) report(growth int) { s.account.Set(s.charged + int64(s.pages.Extent()+growth)) }

func (s *store) Share(values *memory.Arena, convert func(dst, block []byte) []byte) {
	s.values, s.convert = values, convert
}

func (s *store) Put(key, value []byte) error { return s.put(item{key: key, value: value}) }

func (s *store) PutBlock(key []byte, value memory.Span) error {
	s.reference = appendReference(s.reference[:0], value, s.current)
	return s.put(item{key, s.reference, true})
}

func (s *store) put(it item) error {
	s.reclaim()
	l := leafOf(s.index, it.key)
	if l.block == 0 {
		return s.rebuild(leafAt(nil), []item{it})
	}
	p := l.page(s.pages.View())
	i, found := p.find(it.key)
	j := i
	if found {
		j++
		old := p.entry(i)
		s.retireValue(old)
		if old.shared == it.shared && len(old.value) == len(it.value) && !s.contained(p.born()) {
			copy(old.value, it.value)
			return nil
		}
	}
	if bytes.HasPrefix(it.key, p.prefix()) && max(len(p), len(it.key), len(it.value)) <= pageBytes {
		s.entry = it.appendTo(s.entry[:0], len(p.prefix()))
		s.buffer = p.splice(s.buffer, i, j, s.entry)
		if len(s.buffer) <= pageBytes {
			return s.write(l, s.buffer)
		}
	}
	return s.rebuild(l, slices.Replace(p.items(), i, j, it))
}

func (s *store) Delete(key []byte) error {
	s.reclaim()
	l := leafOf(s.index, key)
	if l.block == 0 {
		return nil
	}
	p := l.page(s.pages.View())
	i, found := p.find(key)
	if !found {
		return nil
	}
	s.retireValue(p.entry(i))
	if p.count() == 1 {
		return s.remove(l)
	}
	s.buffer = p.splice(s.buffer, i, i+1, nil)
	if len(s.buffer) < pageBytes/4 {
		return s.merge(l, s.buffer)
	}
	return s.write(l, s.buffer)
}

// merge is write for a small page. It joins the page with the one before it if that is small too.
func (s *store) merge(l leaf, p page) error {
	before := l
	s.index.Descend(l, func(other leaf) bool {
		before = other
		return other.block == l.block
	})
	other := before.page(s.pages.View())
	if before.block == l.block || len(other) > pageBytes/2 {
		return s.write(l, p)
	}
	items := append(other.items(), p.items()...)
	return errors.Join(s.remove(l), s.rebuild(before, items))
}

// rebuild replaces the page of a leaf by as many pages as the items need.
func (s *store) rebuild(l leaf, items []item) error {
	if p := encode(s.buffer, items); len(p) <= pageBytes || len(items) == 1 {
		return s.write(l, p)
	}
	half := len(items) / 2
	if err := s.rebuild(l, items[:half]); err != nil {
		return err
	}
	last, next := items[half-1].key, items[half].key
	return s.rebuild(leafAt(bytes.Clone(next[:commonBytes(last, next)+1])), items[half:])
}

// write makes a copy of p the page of a leaf. A block fits its page, so a page that is half full wastes nothing.
func (s *store) write(l leaf, p page) (err error) {
	p.stamp(s.current)
	if l.block == 0 {
		if err := s.charge(l.size()); err != nil {
			return err
		}
	} else {
		born, room := l.page(s.pages.View()).born(), s.pages.Cap(l.block)
		if !s.contained(born) && len(p) <= room && len(p) > room*2/3 {
			copy(s.pages.Bytes(l.block, len(p)), p)
			return nil
		}
		s.retire(retired{born: born, block: l.block})
	}
	if l.block, err = s.alloc(len(p)); err != nil {
		return err
	}
	copy(s.pages.Bytes(l.block, len(p)), p)
	s.index.Set(l)
	return nil
}

// alloc returns the failure of the arena as an error.
func (s *store) alloc(n int) (_ memory.Handle, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case error:
			err = p
		default:
			panic(p)
		}
	}()
	return s.pages.Alloc(n), nil
}

func (s *store) remove(l leaf) error {
	s.retire(retired{born: l.page(s.pages.View()).born(), block: l.block})
	s.index.Delete(l)
	s.pages.Tidy(math.MaxInt)
	return s.charge(-l.size())
}

// charge notes a change in the size of the index.
func (s *store) charge(bytes int64) error {
	s.indexBytes += bytes
	if s.indexBytes <= s.charged && s.indexBytes > s.charged-2*chargeStep {
		return nil
	}
	needed := (s.indexBytes + chargeStep - 1) / chargeStep * chargeStep
	if err := s.pool.Charge(needed - s.charged); err != nil {
		return err
	}
	s.charged = needed
	s.report(0)
	return nil
}

func (s *store) Snapshot() (ordered.Snapshot, error) {
	s.reclaim()
	s.pages.Tidy(2 * s.pages.Live())
	s.report(0)
	v := &snapshot{generation: s.seal(), index: s.index.Copy(), pages: s.pages.View(), convert: s.convert}
	if s.values != nil {
		v.values = s.values.View()
	}
	return v, nil
}

func (s *store) Close() {
	_ = s.pool.Charge(-s.charged) // Returning memory cannot fail.
	s.pool.CloseAccount(s.account)
	s.pages.Close()
	s.index = nil
}
