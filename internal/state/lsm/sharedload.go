package lsm

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/heap"
)

// loadBatch is the size at which a sharedLoad commits its rows.
const loadBatch = 32 << 10

var errPartialLoad = errors.New("a bulk load was aborted after a part of its rows")

// sharedLoad is a bulk load into the shared database. It goes through the memtable, because each ingested file
// would flush the rows of all tiers.
type sharedLoad struct {
	tier   *Tier
	commit func(*pebble.Batch) error
	// batch is nil if all rows are committed. partial is true between the first batch and Commit.
	batch   *pebble.Batch
	partial bool
	key     []byte
}

func (l *sharedLoad) Put(key, row []byte) error {
	if err := l.ensureBatch(); err != nil {
		return err
	}
	l.tier.filter.add(key)
	if heap.IsPatch(row) {
		l.tier.patched.Store(true)
		return l.batch.Merge(l.tier.space.key(&l.key, key), row, nil)
	}
	return l.batch.Set(l.tier.space.key(&l.key, key), row, nil)
}

func (l *sharedLoad) Delete(key []byte) error {
	if err := l.ensureBatch(); err != nil {
		return err
	}
	return l.batch.Delete(l.tier.space.key(&l.key, key), nil)
}

// ensureBatch begins a batch if no batch is open or the current batch is full.
func (l *sharedLoad) ensureBatch() error {
	if l.batch != nil && l.batch.Len() >= loadBatch {
		if err := l.Commit(); err != nil {
			return err
		}
		l.partial = true
	}
	if l.batch == nil {
		l.batch = l.tier.db.NewBatch()
	}
	return nil
}

// Commit implements heap.Changes.
func (l *sharedLoad) Commit() error {
	b := l.batch
	l.batch = nil
	l.partial = false
	if b == nil {
		return nil
	}
	return l.commit(b)
}

// Abort implements heap.Changes. It fails the tier if rows are already committed.
func (l *sharedLoad) Abort() {
	if l.batch != nil {
		l.batch.Close()
		l.batch = nil
	}
	if l.partial {
		l.tier.health.fail(errPartialLoad)
	}
}
