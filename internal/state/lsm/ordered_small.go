package lsm

import (
	"cmp"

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
	// small stays open after the move, because readers may have its snapshots.
	small ordered.Store
	moved bool
	disk  *Disk
	name  string
	// measured is the size at the last measurement, which is withheld from the budget. added counts the bytes
	// that were put since then.
	measured, added int64
}

// Ordered creates an empty ordered store, which counts as one of Options.Stores. name is as for Tier. The store
// keeps its entries in small, which must be empty, until they are worth a database. It also closes small.
func (d *Disk) Ordered(name string, small ordered.Store) ordered.Store {
	return &growingStore{Store: small, small: small, disk: d, name: name}
}

func (s *growingStore) Put(key, value []byte) error {
	if err := s.Store.Put(key, value); err != nil || s.moved {
		return err
	}
	s.added += int64(len(key) + len(value) + orderedEntryBytes)
	if s.added < s.disk.budget.Small() {
		return nil
	}
	var size int64
	err := s.eachSmall(func(key, value []byte) error {
		size += int64(len(key) + len(value) + orderedEntryBytes)
		return nil
	})
	if err != nil || size <= orderedShares*s.disk.budget.Small() {
		s.setSize(size)
		return err
	}
	return s.move()
}

func (s *growingStore) setSize(size int64) {
	s.disk.budget.Withhold(size - s.measured)
	s.measured, s.added = size, 0
}

func (s *growingStore) move() error {
	t, err := s.disk.Tier(s.name)
	if err != nil {
		return onDisk(err)
	}
	s.Store, s.moved = &orderedStore{tier: t}, true
	s.setSize(0)
	return s.eachSmall(func(key, value []byte) error { return cmp.Or(s.Store.Put(key, value), s.small.Delete(key)) })
}

// eachSmall calls fn for each entry that is in memory now.
func (s *growingStore) eachSmall(fn func(key, value []byte) error) error {
	all, err := s.small.Snapshot()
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

func (s *growingStore) Close() {
	s.setSize(0)
	s.small.Close()
	if s.moved {
		s.Store.Close()
	}
}
