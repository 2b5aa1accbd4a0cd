package lsm

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/spill"
)

// elements is the spill.Table of a tier. Its uncommitted writes are in unsorted, until a call needs their order or
// they do not fit. From then until the next commit, all of them are in batch.
type elements struct {
	tier     *Tier
	unsorted unsorted
	// batch is an indexed batch, or nil.
	batch *pebble.Batch
	// Opening an iterator costs more than a read, so lookup and cursor stay open until Commit or Idle.
	lookup, cursor *pebble.Iterator
}

// Elements implements heap.Tier.
func (t *Tier) Elements() spill.Table { return &t.elements }

// needOrder opens the tier, and moves the uncommitted writes to an indexed batch unless they are in one.
func (e *elements) needOrder() error {
	if err := e.tier.open(); err != nil || e.batch != nil {
		return err
	}
	// An open lookup would not see the batch.
	if err := e.Idle(); err != nil {
		return err
	}
	e.batch = e.tier.db.NewIndexedBatch()
	return e.unsorted.drain(e.addToBatch)
}

func (e *elements) addToBatch(w write) error {
	key := e.tier.space.key(&e.tier.key, w.key)
	if w.deletes {
		return e.batch.DeleteSized(key, w.deletedBytes, nil)
	}
	return e.batch.Set(key, w.value, nil)
}

// open opens an iterator, or lets the iterator see the newest writes of the batch.
func (e *elements) open(it **pebble.Iterator, o *pebble.IterOptions) (err error) {
	if *it != nil {
		(*it).SetOptions(o)
		return nil
	}
	if err := e.tier.usable(); err != nil {
		return err
	}
	if e.batch != nil {
		*it, err = e.batch.NewIter(o)
	} else {
		*it, err = e.tier.db.NewIter(o)
	}
	return err
}

func (e *elements) openCursor(from, to []byte) error {
	if err := e.needOrder(); err != nil {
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
	if w, ok := e.unsorted.find(key); ok {
		if w.deletes {
			return nil, t.health.err()
		}
		return w.value, t.health.err()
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
	if err := e.tier.openForElements(); err != nil {
		return err
	}
	e.tier.notePut(key, value)
	return e.add(write{key: key, value: value})
}

func (e *elements) Delete(key []byte, size int) error {
	return e.add(write{key: key, deletes: true, deletedBytes: uint32(size)})
}

func (e *elements) add(w write) error {
	if err := e.tier.open(); err != nil {
		return err
	}
	if e.unsorted.add(w, e.unsortedLimit()) {
		return nil
	}
	if err := e.needOrder(); err != nil {
		return err
	}
	return e.addToBatch(w)
}

// unsortedLimit returns the size that unsorted may reach now. The tier must be open.
func (e *elements) unsortedLimit() int {
	// The batch must take the writes that follow its own. And the memory does not cover a buffer for each of the many
	// tiers that share a database.
	if e.batch != nil || e.tier.parked != nil {
		return 0
	}
	return e.tier.disk.o.unsortedLimit()
}

func (e *elements) DeleteRange(from, to []byte) error {
	if err := e.needOrder(); err != nil {
		return err
	}
	from, to = e.tier.space.bounds(from, to)
	return e.batch.DeleteRange(from, to, nil)
}

func (e *elements) Uncommitted() int {
	if e.batch == nil || e.batch.Empty() {
		return len(e.unsorted.data)
	}
	return e.batch.Len()
}

func (e *elements) IsCollecting() bool {
	size := e.unsorted.size()
	// The last sixteenth is room for the write that passes this size, which would otherwise need an indexed batch.
	return size > 0 && size < e.unsortedLimit()/16*15
}

func (e *elements) Commit() error {
	if err := e.Idle(); err != nil || e.Uncommitted() == 0 {
		return err
	}
	var err error
	if e.batch == nil {
		e.batch = e.tier.db.NewBatchWithSize(e.unsorted.size())
		err = e.unsorted.drain(e.addToBatch)
	}
	batch := e.batch
	e.batch = nil
	if err != nil {
		return errors.Join(err, batch.Close())
	}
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
