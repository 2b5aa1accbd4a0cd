package lsm

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/spill"
)

// elements is the spill.Table of a tier. Its uncommitted writes are an indexed batch.
type elements struct {
	tier  *Tier
	batch *pebble.Batch
	// Opening an iterator costs more than a read, so lookup and cursor stay open until Commit or Idle.
	lookup, cursor *pebble.Iterator
}

// Elements implements heap.Tier.
func (t *Tier) Elements() spill.Table { return &t.elements }

func (e *elements) writer() *pebble.Batch {
	if e.batch == nil {
		e.batch = e.tier.db.NewIndexedBatch()
	}
	return e.batch
}

// open opens an iterator, or lets the iterator see the newest writes.
func (e *elements) open(it **pebble.Iterator, o *pebble.IterOptions) (err error) {
	if *it != nil {
		(*it).SetOptions(o)
	} else if err = e.tier.usable(); err == nil {
		*it, err = e.writer().NewIter(o)
	}
	return err
}

func (e *elements) openCursor(from, to []byte) error {
	if err := e.tier.open(); err != nil {
		return err
	}
	from, to = e.tier.space.bounds(from, to)
	return e.open(&e.cursor, &pebble.IterOptions{LowerBound: from, UpperBound: to})
}

func (e *elements) Get(key []byte) ([]byte, error) {
	t := e.tier
	if t.filter.excludes(key) {
		return nil, t.health.err()
	}
	if e.lookup == nil {
		t.disk.growCache() // See moreCacheShare.
	}
	if err := e.open(&e.lookup, &pebble.IterOptions{}); err != nil {
		return nil, err
	}
	if !e.lookup.SeekPrefixGE(t.space.key(&t.key, key)) {
		t.filter.misses++
		return nil, withRemedy(e.lookup.Error())
	}
	return e.lookup.ValueAndErr()
}

func (e *elements) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	if err := e.openCursor(from, to); err != nil {
		return err
	}
	// Unlike Next, NextPrefix seeks past the many old versions of a row that changes often.
	for ok := e.cursor.First(); ok; ok = e.cursor.NextPrefix() {
		if value, err := e.cursor.ValueAndErr(); err != nil || !fn(e.cursor.Key()[len(e.tier.space):], value) {
			return err
		}
	}
	return withRemedy(e.cursor.Error())
}

func (e *elements) Last(from, to []byte) ([]byte, error) {
	if err := e.openCursor(from, to); err != nil {
		return nil, err
	}
	if !e.cursor.Last() {
		return nil, withRemedy(e.cursor.Error())
	}
	return e.cursor.Key()[len(e.tier.space):], nil
}

func (e *elements) Put(key, value []byte) error {
	if err := e.tier.open(); err != nil {
		return err
	}
	return writeBatch{e.tier, e.writer()}.Put(key, value)
}

func (e *elements) Delete(key []byte, size int) error {
	if err := e.tier.open(); err != nil {
		return err
	}
	return e.writer().DeleteSized(e.tier.space.key(&e.tier.key, key), uint32(size), nil)
}

func (e *elements) DeleteRange(from, to []byte) error {
	if err := e.tier.open(); err != nil {
		return err
	}
	from, to = e.tier.space.bounds(from, to)
	return e.writer().DeleteRange(from, to, nil)
}

func (e *elements) Uncommitted() int {
	if e.batch == nil || e.batch.Empty() {
		return 0
	}
	return e.batch.Len()
}

func (e *elements) Commit() error {
	if err := e.Idle(); err != nil || e.Uncommitted() == 0 {
		return err
	}
	batch := e.batch
	e.batch = nil
	e.tier.spilled.Store(true)
	return writeBatch{e.tier, batch}.Commit()
}

func (e *elements) Idle() (err error) {
	for _, it := range [...]*pebble.Iterator{e.lookup, e.cursor} {
		if it != nil {
			err = errors.Join(err, it.Close())
		}
	}
	e.lookup, e.cursor = nil, nil
	return err
}
