package lsm

import (
	"cmp"
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/ordered"
)

// orderedEntryBytes estimates the memory of an entry beyond its key and its value.
const orderedEntryBytes = 80

// An ordered store stays in memory up to the size of orderedShares small shares, because it cannot park its database.
const orderedShares = 4

// growingStore is an ordered store that stays in memory while it is small, and then moves to a database.
type growingStore struct {
	// Store is the store that has the entries.
	ordered.Store
	// small is nil after the move.
	small *smallStore
	disk  *Disk
	name  string
	// entries is the number of entries at the last measurement. Since then, added bytes were put and deleted keys
	// were deleted.
	entries, added, deleted int64
}

// smallStore is the memory of a growingStore. It stays open and withheld from the budget until both it and its
// snapshots are closed, which any goroutine may do last.
type smallStore struct {
	ordered.Store
	disk     *Disk
	withheld int64
	users    atomic.Int64
}

func (s *smallStore) withhold(size int64) {
	s.disk.budget.Withhold(size - s.withheld)
	s.withheld = size
}

func (s *smallStore) Snapshot() (ordered.Snapshot, error) {
	version, err := s.Store.Snapshot()
	if err != nil {
		return nil, err
	}
	s.users.Add(1)
	return smallSnapshot{version, s}, nil
}

func (s *smallStore) Close() {
	if s.users.Add(-1) == 0 {
		s.Store.Close()
		s.withhold(0)
	}
}

type smallSnapshot struct {
	ordered.Snapshot
	store *smallStore
}

func (s smallSnapshot) Close() {
	s.Snapshot.Close()
	s.store.Close()
}

// Ordered creates an empty ordered store, which counts as one of Options.Stores. name is as for Tier. The store
// keeps its entries in small, which must be empty, until they are worth a database. It also closes small.
func (d *Disk) Ordered(name string, small ordered.Store) ordered.Store {
	s := &smallStore{Store: small, disk: d}
	s.users.Store(1)
	return &growingStore{Store: s, small: s, disk: d, name: name}
}

func (s *growingStore) Put(key, value []byte) error {
	if err := s.Store.Put(key, value); err != nil || s.small == nil {
		return err
	}
	s.added += int64(len(key) + len(value) + orderedEntryBytes)
	if s.added < s.disk.budget.Small() {
		return nil
	}
	return s.measure()
}

func (s *growingStore) Delete(key []byte) error {
	if err := s.Store.Delete(key); err != nil || s.small == nil {
		return err
	}
	s.deleted++
	// A measurement reads all entries, so it waits until it can return about half of what is withheld.
	withholdsNothing := s.entries == 0
	if withholdsNothing || 2*s.deleted < s.entries {
		return nil
	}
	return s.measure()
}

// measure withholds the size of the entries from the budget, and moves them if they are worth a database.
func (s *growingStore) measure() error {
	var size int64
	s.entries, s.added, s.deleted = 0, 0, 0
	err := s.small.each(func(key, value []byte) error {
		s.entries++
		size += int64(len(key) + len(value) + orderedEntryBytes)
		return nil
	})
	s.small.withhold(size)
	if err != nil || size <= orderedShares*s.disk.budget.Small() {
		return err
	}
	return s.move()
}

func (s *growingStore) move() error {
	t, err := s.disk.Tier(s.name)
	if err != nil {
		return onDisk(err)
	}
	t.purgeRegularly()
	small := s.small
	defer small.Close()
	s.Store = &orderedStore{tier: t}
	s.small = nil
	return small.each(s.Store.Put)
}

// each calls fn for each entry.
func (s *smallStore) each(fn func(key, value []byte) error) error {
	all, err := s.Snapshot()
	if err != nil {
		return err
	}
	defer all.Close()
	c, err := all.Walk(ordered.Bounds{}, false)
	if err != nil {
		return err
	}
	for key, value, ok := c.Next(); ok && err == nil; key, value, ok = c.Next() {
		err = fn(key, value)
	}
	return cmp.Or(err, c.Close())
}
