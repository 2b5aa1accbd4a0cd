package lsm

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// Tier is the heap.Tier of one store.
type Tier struct {
	disk *Disk
	dir  string
	name string
	// opening sets the fields from openErr to parked. Afterwards only Maintain changes them.
	opening sync.Once
	openErr error
	role    role
	options *pebble.Options
	// db is the shared database while the tier's own database is parked. Otherwise space and parked are nil.
	db     *pebble.DB
	space  keySpace
	parked *parked
	// large is true if the store is too large for a parked database.
	large atomic.Bool
	// key is the stage's buffer for keySpace.key.
	key []byte

	stored []snapshot.NativeFile
	// loads numbers the files of bulk loads, and captures the capture directories.
	loads    atomic.Int64
	captures int
	health   *health
	// snapshots counts the open snapshots of the tier's own database.
	snapshots atomic.Int32
	// stopPurging is nil unless purgeRegularly has started its goroutine.
	stopPurging func()
	// dirty is true if the memtable has unflushed writes. flushing is closed when the last
	// requested flush ends.
	dirty    atomic.Bool
	flushing <-chan struct{}
	// patched is true if rows may have patches, and spilled if there may be rows of collections.
	patched, spilled atomic.Bool
	elements         elements
	// added counts the bytes written since awaitRoom last checked the memtables.
	added  int
	filter keyFilter
	// wanted has the keys of the current fetch that the filter does not exclude, and indexes their places among all keys.
	wanted  [][]byte
	indexes []int
	// warned is true once checkSize has logged.
	warned bool
	// diskBound is true if the last fetch waited for the disk.
	diskBound bool
	readers   [readers]reader
}

var _ heap.Tier = (*Tier)(nil)

// Scan implements heap.Tier.
func (t *Tier) Scan(prefix []byte, found func(key, row []byte) error) error {
	if err := t.open(); err != nil {
		return err
	}
	return withRemedy(t.space.scan(t.db, prefix, found))
}

func (s keySpace) scan(r pebble.Reader, prefix []byte, found func(key, row []byte) error) error {
	return s.walk(r, prefix, ordered.PrefixEnd(prefix), func(key, row []byte) (bool, error) { return true, found(key, row) })
}

// Walk implements heap.Tier.
func (t *Tier) Walk(first []byte, fn func(key, row []byte) (more bool, err error)) error {
	if err := t.open(); err != nil {
		return err
	}
	return withRemedy(t.space.walk(t.db, first, spill.GroupKey(0), fn))
}

// walk iterates over the keys in [first, end). An empty first or a nil end means no bound.
func (s keySpace) walk(r pebble.Reader, first, end []byte, fn func(key, row []byte) (more bool, err error)) (err error) {
	first, end = s.bounds(first, end)
	if len(first) == 0 {
		first = nil // Pebble needs a non-nil bound to have a first byte
	}
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: end})
	if err != nil {
		return err
	}
	defer func() {
		cerr := it.Close()
		if err == nil {
			err = cerr
		}
	}()
	for it.First(); it.Valid(); it.Next() {
		row, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if more, err := fn(it.Key()[len(s):], row); err != nil || !more {
			return err
		}
	}
	return it.Error()
}

// Change implements heap.Tier.
func (t *Tier) Change() heap.Changes {
	if err := t.open(); err != nil {
		return failedChanges{err}
	}
	return writeBatch{t, t.db.NewBatch()}
}

// writeBatch is a small set of changes that goes through the memtable.
type writeBatch struct {
	tier *Tier
	b    *pebble.Batch
}

func (c writeBatch) Put(key, row []byte) error {
	c.tier.notePut(key, row)
	return c.b.Set(c.tier.space.key(&c.tier.key, key), row, nil)
}

func (c writeBatch) Delete(key []byte) error {
	return c.b.Delete(c.tier.space.key(&c.tier.key, key), nil)
}
func (c writeBatch) Abort() { c.b.Close() }

func (c writeBatch) Commit() error {
	if c.tier.parked != nil {
		return c.tier.commitParked(c.b)
	}
	if err := c.tier.awaitRoom(c.b.Len()); err != nil {
		return errors.Join(err, c.b.Close())
	}
	c.tier.dirty.Store(true)
	return errors.Join(c.b.Commit(pebble.NoSync), c.b.Close())
}

// notePut must be called for each row that is put into a batch.
func (t *Tier) notePut(key, row []byte) {
	t.checkSize(row)
	t.filter.add(key)
}

// checkSize warns once about a row that threatens the memory budget, because Pebble holds many copies of it.
func (t *Tier) checkSize(row []byte) {
	const share, least = 100, 1 << 20
	o := &t.disk.o
	isTooLarge := int64(len(row)) > max(o.Memory/share, least)
	if isTooLarge && !t.warned && o.Memory != memory.NoBudget {
		t.warned = true
		o.Logger.Warn("a value exceeds 1 % of state.backend.lsm.memory, so the process may need more than twice that amount; raise it, or divide the value into a list or a map",
			"state", t.disk.fs.PathBase(t.dir), "bytes", len(row))
	}
}

// maxMemTables is how many memtables may wait to be flushed. The shared database has only sharedMemTables, because
// hundreds of stores can begin to evict at once, and would fill four memtables of 8 MB before the first flush has ended.
const maxMemTables, sharedMemTables = 4, 2

// awaitRoom waits until n more bytes may go to the memtable.
func (t *Tier) awaitRoom(n int) error {
	size := int(t.options.MemTableSize)
	t.added += n
	// Only a further memtable can exceed the limit, so two checks for each memtable are enough.
	if t.added < size/2 {
		return t.health.err()
	}
	t.added = 0
	limit := maxMemTables
	if t.role == forAll {
		limit = sharedMemTables
		t.awaitCompactions()
	}
	for t.health.err() == nil && t.db.Metrics().MemTable.Size > uint64(limit*size) {
		select {
		case <-t.health.flushes:
		case <-t.health.ended:
		}
	}
	return t.health.err()
}

// Maintain implements heap.Tier.
func (t *Tier) Maintain(cached int64) error {
	if err := t.maintainParked(cached); err != nil {
		return err
	}
	return t.maintainFilter(cached)
}

// Snapshot implements heap.Tier.
func (t *Tier) Snapshot() (heap.TierSnapshot, error) {
	if err := t.open(); err != nil {
		return nil, err
	}
	m := tierSnapshot{s: t.db.NewSnapshot(), space: t.space, tier: t}
	if t.parked != nil {
		m.shared = t.parked.shared
		m.shared.retain()
	} else {
		t.snapshots.Add(1)
	}
	return m, nil
}

type tierSnapshot struct {
	s     *pebble.Snapshot
	space keySpace
	tier  *Tier
	// shared is nil for a snapshot of the tier's own database. The tier may leave it before the snapshot ends.
	shared *sharedDatabase
}

func (m tierSnapshot) Scan(prefix []byte, found func(key, row []byte) error) error {
	return withRemedy(m.space.scan(m.s, prefix, found))
}

func (m tierSnapshot) Close() error {
	if m.shared != nil {
		defer m.shared.release()
	} else {
		defer m.tier.snapshots.Add(-1)
	}
	return m.s.Close()
}

// Close implements heap.Tier. The files of a store's open database are removed in the background, because that takes up
// to 2 s for a gigabyte on a busy disk. Disk.Close waits for it.
func (t *Tier) Close() {
	defer t.disk.open.Done()
	if t.stopPurging != nil {
		t.stopPurging()
	}
	t.replaceFilter(0)
	t.elements.unsorted.release()
	err := t.elements.Idle()
	switch {
	case t.parked != nil:
		err = errors.Join(err, t.leaveShared())
	case t.db != nil:
		t.health.closing.Store(true)
		err = errors.Join(err, t.db.Close())
		if t.role == forStore {
			t.disk.countDatabases(-1)
			t.disk.open.Go(func() { t.removeFiles(err) })
			return
		}
	}
	t.removeFiles(err)
}

// removeFiles deletes the directory. It logs a failure together with closeErr, which may be nil.
func (t *Tier) removeFiles(closeErr error) {
	if err := errors.Join(closeErr, t.disk.fs.RemoveAll(t.dir)); err != nil {
		t.disk.o.Logger.Warn("cannot close local state", "dir", t.dir, "error", err)
	}
}

// ingest adds the files of a bulk load to the database.
func (t *Tier) ingest(files []string) error {
	if err := t.db.Ingest(context.Background(), files); err != nil {
		return fmt.Errorf("load %d files: %w", len(files), withRemedy(err))
	}
	return nil
}
