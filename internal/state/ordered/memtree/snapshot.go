package memtree

import (
	"github.com/tidwall/btree"

	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
)

type snapshot struct {
	generation    *generation
	index         *btree.BTreeG[leaf]
	pages, values memory.View
	convert       func(dst, block []byte) []byte
}

// valueOf returns the value of an entry, for which it may use the buffer.
func (s *snapshot) valueOf(it item, buffer *[]byte) []byte {
	if !it.shared {
		return it.value
	}
	span, _ := parseReference(it.value)
	block := s.values.Bytes(span.Block, span.Len)
	if s.convert == nil {
		return block
	}
	*buffer = s.convert((*buffer)[:0], block)
	return *buffer
}

func (s *snapshot) Get(key []byte, found func(value []byte)) error {
	if l := leafOf(s.index, key); l.block != 0 {
		p := l.page(s.pages)
		if i, ok := p.find(key); ok {
			found(s.valueOf(p.entry(i), new([]byte)))
		}
	}
	return nil
}

func (s *snapshot) Walk(b ordered.Bounds, descending bool) (ordered.Cursor, error) {
	c := &cursor{snapshot: s, leaves: s.index.Iter(), bounds: b, step: 1}
	from := b.Lower
	if descending {
		c.step, from = -1, b.Upper
	}
	if descending && from == nil {
		c.enter(c.leaves.Last())
	} else if c.leaves.Seek(leafOf(s.index, from)) {
		c.page = c.leaves.Item().page(s.pages)
		c.next, _ = c.page.find(from)
		if descending {
			c.next--
		}
	}
	return c, nil
}

func (s *snapshot) Close() { s.generation.closed.Store(true) }

type cursor struct {
	snapshot *snapshot
	leaves   btree.IterG[leaf]
	bounds   ordered.Bounds
	// page is nil at the end. next is an index in it, or just beyond it, and step is 1 or -1.
	page       page
	next, step int
	key, value []byte
}

// enter takes the result of a move to another leaf.
func (c *cursor) enter(moved bool) {
	c.page, c.next = nil, 0
	if moved {
		c.page = c.leaves.Item().page(c.snapshot.pages)
		if c.step < 0 {
			c.next = c.page.count() - 1
		}
	}
}

func (c *cursor) Next() (key, value []byte, ok bool) {
	if c.next < 0 {
		c.enter(c.leaves.Prev())
	} else if c.page != nil && c.next == c.page.count() {
		c.enter(c.leaves.Next())
	}
	if c.page == nil {
		return nil, nil, false
	}
	it := c.page.entry(c.next)
	c.next += c.step
	c.key = append(append(c.key[:0], c.page.prefix()...), it.key...)
	return c.key, c.snapshot.valueOf(it, &c.value), c.bounds.Contains(c.key)
}

func (c *cursor) Close() error {
	c.leaves.Release()
	return nil
}
