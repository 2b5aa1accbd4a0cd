package lsm

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/state/heap"
)

// loadPrefix starts the names of the files of a bulk load.
const loadPrefix = "load-"

// loadFileSize is the file size at which a bulk load starts another file.
const loadFileSize = 64 << 20

// bulkLoad writes sorted rows to table files, which the database then ingests unchanged.
type bulkLoad struct {
	tier  *Tier
	files []string
	w     *sstable.Writer
}

// Load implements heap.Tier. It starts a flush of the memtable, which the ingestion would otherwise
// have to run first.
func (t *Tier) Load() (heap.Changes, error) {
	err := t.flush() // It also opens the tier, which decides whether the database is parked.
	if t.parked != nil {
		return &sharedLoad{tier: t, commit: t.commitParked}, err
	}
	return &bulkLoad{tier: t}, err
}

// flush starts an asynchronous flush of the memtable.
func (t *Tier) flush() error {
	if err := t.usable(); err != nil || !t.dirty.Swap(false) {
		return err
	}
	flushing, err := t.db.AsyncFlush()
	if err != nil {
		t.dirty.Store(true)
		return err
	}
	t.flushing = flushing
	return nil
}

// awaitFlush waits for the last flush of the memtable, even if an aborted load started it.
func (t *Tier) awaitFlush() error { return t.health.wait(t.flushing) }

func (t *Tier) flushAndWait() error {
	if err := t.flush(); err != nil {
		return err
	}
	return t.awaitFlush()
}

func (l *bulkLoad) Put(key, row []byte) error {
	if err := l.ensureWriter(); err != nil {
		return err
	}
	l.tier.filter.add(key)
	if heap.IsPatch(row) {
		l.tier.patched.Store(true)
		return withRemedy(l.w.Merge(key, row))
	}
	return withRemedy(l.w.Set(key, row))
}

func (l *bulkLoad) Delete(key []byte) error {
	if err := l.ensureWriter(); err != nil {
		return err
	}
	return withRemedy(l.w.Delete(key))
}

// ensureWriter opens a new file if there is none or the current file is full.
func (l *bulkLoad) ensureWriter() error {
	if l.w != nil {
		if l.w.Raw().EstimatedSize() < loadFileSize {
			return nil
		}
		if err := l.end(); err != nil {
			return err
		}
	}
	t := l.tier
	name := t.disk.fs.PathJoin(t.dir, fmt.Sprintf("%s%d", loadPrefix, t.loads.Add(1)))
	f, err := t.disk.fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return withRemedy(err)
	}
	l.files = append(l.files, name)
	l.w = sstable.NewWriter(objstorageprovider.NewFileWritable(f), t.options.MakeWriterOptions(0, t.db.TableFormat()))
	return nil
}

// end finishes the current file, if there is one.
func (l *bulkLoad) end() error {
	w := l.w
	l.w = nil
	if w == nil {
		return nil
	}
	return withRemedy(w.Close())
}

// Commit implements heap.Changes.
func (l *bulkLoad) Commit() error {
	err := l.end()
	if err == nil {
		err = l.tier.awaitFlush()
	}
	if err == nil && len(l.files) > 0 {
		err = l.tier.ingest(l.files)
	}
	if err != nil {
		l.Abort()
		return err
	}
	return nil
}

// Abort implements heap.Changes.
func (l *bulkLoad) Abort() {
	err := l.end()
	for _, name := range l.files {
		err = errors.Join(err, l.tier.disk.fs.Remove(name))
	}
	l.files = nil
	if err != nil {
		l.tier.disk.o.Logger.Debug("cannot clean up an aborted bulk load", "error", err)
	}
}
