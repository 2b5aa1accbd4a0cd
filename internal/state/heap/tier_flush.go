package heap

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
)

// A snapshot of a store with a tier starts with a flush: the entries that were dirty at the barrier
// are bulk-loaded into the tier. The tier then holds the state as of the barrier, and a snapshot of
// the tier replaces the frozen tables. Nothing else may be written to the tier during a flush, and
// flushes run one at a time, in snapshot order. If the snapshot is stored as files, hot entries
// (entrymeta.go) go to its overlay instead.

// dirtyFlush is the state of one snapshot's flush, shared by the stage and the encoder. The stage
// creates it. Fields written before done is closed may be read after that.
type dirtyFlush struct {
	done chan struct{}
	prev *dirtyFlush
	// flushed is the number of the newest snapshot that the tier fully contains. It starts as the
	// value that the stage knew at the barrier, and is exact once the flush is done.
	flushed uint32
	// skipped is true if the snapshot was released without a flush, so prev still applies.
	skipped bool
	// hot and cold count the dirty entries.
	hot, cold int

	// begun, err, written and snap belong to the encoder.
	begun   bool
	err     error
	written []writtenRow
	// After the flush, either snap or files holds the snapshot's state.
	snap  TierSnapshot
	files TierFiles
}

// isDone reports whether the flush has succeeded, failed or been skipped.
func (s *dirtyFlush) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// inProgress reports whether s or an earlier flush is not done yet. s may be nil.
func (s *dirtyFlush) inProgress() bool {
	for ; s != nil; s = s.prev {
		if !s.isDone() {
			return true
		}
		if !s.skipped {
			return false
		}
	}
	return false
}

// wait blocks until s and all earlier flushes are done. It returns the newest flush that was not
// skipped, or nil.
func (s *dirtyFlush) wait() *dirtyFlush {
	for ; s != nil; s = s.prev {
		<-s.done
		if !s.skipped {
			return s
		}
	}
	return nil
}

// skip ends the flush without writing anything.
func (s *dirtyFlush) skip() {
	s.skipped = true
	close(s.done)
}

// startFlush returns the flush of a new snapshot, or nil if the snapshot is written from the tables
// alone.
func (c *Cache) startFlush() *dirtyFlush {
	hasStateOnDisk := c.spill.Used() || slices.ContainsFunc(c.groups, func(g cachedGroup) bool { return g.partial })
	if !c.storesFiles() && !hasStateOnDisk {
		return nil
	}
	c.store.stopDeltas()
	c.written = true
	c.creditFlush()
	if last := c.lastFlush; last != nil && last.isDone() && !last.skipped {
		last.prev = nil // earlier flushes are no longer needed
	}
	c.lastFlush = &dirtyFlush{done: make(chan struct{}), prev: c.lastFlush, flushed: c.flushed}
	return c.lastFlush
}

// awaitFlush blocks until dirty entries may be evicted again.
func (c *Cache) awaitFlush() {
	c.lastFlush.wait()
	// reclaim calls recordFlush, after which the flushed entries count as clean.
	c.store.reclaim()
}

// recordFlush records, on the stage's goroutine, that the flush of f is done.
func (c *Cache) recordFlush(f *Frozen) {
	c.flushed = max(c.flushed, f.flush.flushed)
}

// isFlushed reports whether the snapshot's flush has run, so that it no longer reads the tables.
func (f *Frozen) isFlushed() bool {
	s := f.flush
	return s != nil && s.isDone() && !s.skipped
}

// FlushDirty writes the entries that were dirty at the barrier to the LSM tier. Call it early: the
// stage cannot evict dirty entries until it returns. It waits for the flushes of earlier snapshots,
// and does nothing if IsInMemory is true. Further calls return the first result. EncodeGroup and
// StoreNative call it if the caller has not.
//
// If files and HasFiles are both true, StoreNative must follow instead of EncodeGroup.
func (f *Frozen) FlushDirty(files bool) error {
	s := f.flush
	switch {
	case s == nil:
		return nil
	case s.begun:
		return s.err
	}
	s.begun = true
	s.err = errNotFlushed // It stays if a codec panics.
	defer close(s.done)   // also if a codec panics: the stage may be waiting
	files = files && f.HasFiles()
	overlayOnly := false
	if p := s.prev.wait(); p != nil {
		s.flushed = max(s.flushed, p.flushed)
		overlayOnly = files && p.cold*coldShare < p.hot
	}
	s.err = f.writeDirty(files, overlayOnly)
	// The tier does not receive the overlay, so its entries must stay dirty.
	if s.err == nil && !overlayOnly {
		s.flushed = f.seq
	}
	return s.err
}

// If the previous flush had fewer cold entries than 1/coldShare of its hot entries, cold entries
// also go to the overlay. Even a file with few rows spans the tier's whole key range, so compacting
// it rewrites the tier's files.
const coldShare = 16

var errNotFlushed = errors.New("flushing the snapshot's dirty entries did not finish")

// writeDirty writes the dirty entries to the tier or, if overlayOnly is true, to the overlay.
func (f *Frozen) writeDirty(files, overlayOnly bool) error {
	c := f.core
	if c.cache.awaitTurn != nil { // The earlier flushes have ended, so no holder of a turn waits for this one.
		defer c.cache.awaitTurn()()
	}
	changes, err := c.cache.tier.Load()
	if err != nil {
		return c.cache.tierError(err)
	}
	if f.scratch == nil {
		f.scratch = newScratch()
	}
	var overlay Rows
	if files {
		f.flush.files = c.cache.tier.Files()
		overlay = f.flush.files.Overlay()
	}
	for i := range f.captures {
		if err := f.writeDirtyGroup(i, changes, overlay, overlayOnly); err != nil {
			changes.Abort()
			return err
		}
	}
	if err := changes.Commit(); err != nil {
		return c.cache.tierError(err)
	}
	// Only now may later patches rely on these rows.
	for _, w := range f.flush.written {
		c.cache.large.set(w.key, w.row)
	}
	f.flush.written = nil
	if f.flush.files != nil {
		err = f.flush.files.Capture()
	} else {
		f.flush.snap, err = c.cache.tier.Snapshot()
	}
	if err != nil {
		return c.cache.tierError(err)
	}
	return nil
}

// yieldRows is how many rows are written between yields of the processor: about a millisecond of
// work.
const yieldRows = 2048

// writeDirtyGroup writes the rows of a key group's dirty entries. overlay is nil unless the
// snapshot is stored as files.
func (f *Frozen) writeDirtyGroup(i int, tier, overlay Rows, overlayOnly bool) (err error) {
	p := &f.captures[i]
	if p.array == nil {
		return nil
	}
	f.collectDirty(p, f.flush.flushed)
	f.order(p)
	c, s := f.core, f.scratch
	for n, at := 0, 0; at < len(s.entries); n, at = n+1, at+int(c.size/8) {
		if n%prefetchEntries == 0 {
			f.prefetch(c.touched, at)
		}
		if (f.flush.hot+f.flush.cold+1)%yieldRows == 0 {
			runtime.Gosched() // give the stages priority
		}
		e := entry.Ptr(unsafe.Pointer(&s.entries[at]))
		// The entry is a copy from before the barrier, so only its heat can make it count as changed since then.
		hot := c.metaOf(e).changedSince(f.seq)
		if hot {
			f.flush.hot++
		} else {
			f.flush.cold++
		}
		// An entry may go to the overlay only if it stays dirty.
		to, allowed := tier, Rows(nil)
		if overlay != nil && (hot || overlayOnly) {
			to, allowed = overlay, overlay
		}
		s.data = c.cache.appendRowKey(s.data[:0], i+c.groups.First, e, f.view)
		if f.largeMaps && c.cache.hasLargeMap(e, f.view) {
			if err := f.writeLarge(s.data, e, tier, allowed); err != nil {
				return fmt.Errorf("snapshot of operator %q, key group %d: %w", c.operator, i+c.groups.First, err)
			}
			continue
		}
		if *entry.Bits(e)&entry.Present == 0 {
			err = to.Delete(s.data)
		} else {
			if s.value, err = c.cache.appendRow(s.value[:0], e, f.view); err != nil {
				return fmt.Errorf("snapshot of operator %q, key group %d: %w", c.operator, i+c.groups.First, err)
			}
			err = to.Put(s.data, s.value)
		}
		if err != nil {
			return c.cache.tierError(err)
		}
	}
	return nil
}
