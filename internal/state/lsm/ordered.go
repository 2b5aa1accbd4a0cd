package lsm

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/ordered"
)

const (
	// orderedBatch is the size at which the changes of an ordered store go to the memtable. A larger batch could
	// exceed half of the smallest memtable, and would then become a file of its own.
	orderedBatch = minMemTable / 8
	// orderedTag precedes each key, because Pebble needs a bound to have a first byte.
	orderedTag = 1
)

// orderedStore is a database that no checkpoint stores.
type orderedStore struct {
	tier *Tier
	// changes is nil if all changes are committed.
	changes heap.Changes
	size    int
	key     []byte
}

func tagged(dst, key []byte) []byte { return append(append(dst, orderedTag), key...) }

func onDisk(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", heap.ErrTier, withRemedy(err))
}

func (s *orderedStore) Put(key, value []byte) error {
	s.begin(key)
	return s.added(s.changes.Put(s.key, value), len(value))
}

func (s *orderedStore) Delete(key []byte) error {
	s.begin(key)
	return s.added(s.changes.Delete(s.key), 0)
}

func (s *orderedStore) begin(key []byte) {
	s.key = tagged(s.key[:0], key)
	if s.changes == nil {
		s.changes = s.tier.Change()
	}
}

func (s *orderedStore) added(err error, valueBytes int) error {
	s.size += len(s.key) + valueBytes
	if err != nil || s.size < orderedBatch {
		return onDisk(err)
	}
	return s.commit()
}

func (s *orderedStore) commit() error {
	changes := s.changes
	s.changes = nil
	s.size = 0
	if changes == nil {
		return nil
	}
	return onDisk(changes.Commit())
}

func (s *orderedStore) Snapshot() (ordered.Snapshot, error) {
	if err := s.commit(); err != nil {
		return nil, err
	}
	return orderedSnapshot{s.tier.db.NewSnapshot()}, nil
}

func (s *orderedStore) Close() {
	if s.changes != nil {
		s.changes.Abort()
	}
	s.tier.Close()
}

type orderedSnapshot struct{ s *pebble.Snapshot }

func (o orderedSnapshot) Get(key []byte, found func(value []byte)) error {
	value, closer, err := o.s.Get(tagged(nil, key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return onDisk(err)
	}
	defer closer.Close()
	found(value)
	return nil
}

func (o orderedSnapshot) Walk(b ordered.Bounds, descending bool) (ordered.Cursor, error) {
	options := &pebble.IterOptions{LowerBound: tagged(nil, b.Lower), UpperBound: []byte{orderedTag + 1}}
	if b.Empty() {
		options.UpperBound = options.LowerBound
	} else if b.Upper != nil {
		options.UpperBound = tagged(nil, b.Upper)
	}
	it, err := o.s.NewIter(options)
	if err != nil {
		return nil, onDisk(err)
	}
	if descending {
		return &orderedCursor{it: it, move: it.Last, step: it.Prev}, nil
	}
	return &orderedCursor{it: it, move: it.First, step: it.Next}, nil
}

func (o orderedSnapshot) Close() { _ = o.s.Close() } // It only unlinks the snapshot.

type orderedCursor struct {
	it *pebble.Iterator
	// move goes to the next entry. After its first call it is step.
	move, step func() bool
	err        error
}

func (c *orderedCursor) Next() (key, value []byte, ok bool) {
	ok = c.move()
	c.move = c.step
	if !ok {
		return nil, nil, false
	}
	value, c.err = c.it.ValueAndErr()
	return c.it.Key()[1:], value, c.err == nil // The key loses its orderedTag.
}

func (c *orderedCursor) Close() error { return onDisk(cmp.Or(c.err, c.it.Close())) }
