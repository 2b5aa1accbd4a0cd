package heap

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// A store can compute the delta between two of its snapshots. Each entry records the number of
// snapshots taken before it was last current (entryMeta). Each page records the number taken before
// its last write. Removed keys are listed per checkpoint interval. So a delta can be written
// against an earlier snapshot no matter how many snapshots in between have failed.
//
// A key that was current after snapshot n has a number of at least n. The delta against n thus holds the entries with
// such a number, whether they were written or only read, and the keys removed in the intervals from n on. Only the
// lists of removed keys limit how far back a delta can reach. They are dropped when a later checkpoint has completed
// (Completed), or when they grow too large. A snapshot that has nothing left to build on is written in full.

// noSnapshot stands in for the number of a snapshot where there is none. The changes since noSnapshot are all state.
const noSnapshot = 0

// firstSnapshot is the number of the state that a store starts with, restored or empty. Snapshot
// numbers count up from it.
const firstSnapshot = 1

// restoredMeta is the metadata of the entries that belong to firstSnapshot.
var restoredMeta = entryMeta{seq: inTierBit}

const (
	// The lists of removed keys may take minRemovedBytes or 1/removedShare of the tables' memory,
	// whichever is more. Beyond that they are discarded and no delta can be written.
	minRemovedBytes = 1 << 20
	removedShare    = 4
	// The removals that only merges need may take 1/earlierShare of that memory in addition.
	earlierShare = 4
)

// deltaTracker is the stage's bookkeeping for deltas.
type deltaTracker struct {
	on bool
	// keep is the oldest snapshot against which a delta may still be requested.
	keep atomic.Uint32
	// removed lists the keys removed since keep, by interval; the last interval is the current one.
	// bytes is their total size, bounded by limit.
	removed []*removals
	bytes   int
	limit   int
	// touched is the number of snapshots taken before the state was last accessed.
	touched uint32
	// spare is an interval that has been dropped, and whose buffers the next interval reuses. It may be nil.
	spare *removals
	// mergeFrom is the oldest snapshot against which a merged delta may be requested, or noSnapshot. earlier holds the
	// removals from there up to removed, as far as they fit.
	mergeFrom atomic.Uint32
	earlier   earlierRemovals
}

// removals are the keys removed in an interval between two snapshots.
type removals struct {
	// since is the snapshot that the interval begins with.
	since uint32
	// groups holds the hash and key of each removal (see appendRemoved), indexed by key group
	// relative to the range's first. It is nil until the first removal.
	groups [][]byte
	bytes  int
	// lost is true if the interval's keys were discarded.
	lost bool
}

func (c *core) startDeltas() {
	i := &c.delta
	i.on = true
	i.limit = minRemovedBytes
	i.touched = firstSnapshot
	c.seq = firstSnapshot
	i.keep.Store(firstSnapshot)
	i.removed = []*removals{c.newRemovals()}
	c.chain = &Chain{}
}

// stopDeltas turns delta tracking off when the state outgrows its memory. The tier's files then make
// checkpoints incremental.
func (c *core) stopDeltas() {
	c.delta.on = false
	c.delta.removed = nil
	c.delta.spare = nil
	c.delta.earlier = earlierRemovals{}
}

// resumeDeltas turns delta tracking on again. The changes so far are unknown, so the next snapshot is a base.
func (c *core) resumeDeltas() {
	i := &c.delta
	i.on = true
	i.limit = minRemovedBytes
	i.touched = c.seq
	c.discardRemovals()
	if c.chain == nil {
		c.chain = &Chain{}
	}
}

// Chain returns the writer of incremental snapshots, or nil if the store has never tracked
// deltas.
func (c *core) Chain() *Chain { return c.chain }

func (c *core) newRemovals() *removals {
	r := c.delta.spare
	c.delta.spare = nil
	if r == nil {
		return &removals{since: c.seq}
	}
	for i := range r.groups {
		if len(r.groups[i]) < cap(r.groups[i])/4 { // The capacity is that of a past peak.
			r.groups[i] = nil
		}
		r.groups[i] = r.groups[i][:0]
	}
	*r = removals{since: c.seq, groups: r.groups}
	return r
}

// markBatch preserves and marks all entries of the batch; c.batch must hold their key groups.
func (c *core) markBatch() {
	c.delta.touched = c.seq
	c.preserveBatch()
	// This is markChanged for a store without a tier, without a call for each record.
	seq, at := c.seq, c.size-seqSize
	for _, p := range c.ptrs {
		if marked := (*uint32)(unsafe.Add(unsafe.Pointer(p), at)); *marked&^inTierBit != seq {
			*marked = inTierBit | seq
		}
	}
}

// prepareWrite preserves and marks an entry that is about to be used.
func (c *core) prepareWrite(p entry.Ptr) {
	c.preserveEntry(p)
	if c.delta.on {
		c.delta.touched = c.seq
		c.markChanged(p)
	}
}

// recordRemoval lists the key of an entry that is being removed, unless no snapshot contains it.
func (c *core) recordRemoval(group int, p entry.Ptr) {
	i := &c.delta
	i.touched = c.seq
	r := i.removed[len(i.removed)-1]
	// Only an entry that was created in this interval has the current number without inTierBit (see markNew).
	isNew := *c.seqOf(p) == c.seq
	if isNew || r.lost {
		return
	}
	if r.groups == nil {
		r.groups = make([][]byte, len(c.tables))
	}
	before := len(r.groups[group])
	r.groups[group] = appendRemoved(r.groups[group], *entry.Hash(p), c.keyBytes, c.encodedKey(p, c.arena.View()))
	n := len(r.groups[group]) - before
	r.bytes += n
	i.bytes += n
	// While no checkpoint completes, the lists would grow without a bound. A full snapshot does not need them.
	if i.bytes > i.limit {
		c.discardRemovals()
	}
}

// discardRemovals drops the lists of removed keys. No delta can be written until a full snapshot
// completes.
func (c *core) discardRemovals() {
	i := &c.delta
	i.bytes = 0
	i.earlier = earlierRemovals{}
	i.removed = []*removals{{since: c.seq, lost: true}}
}

// endInterval ends the current interval at the snapshot that was just numbered. It returns the
// removals that are still kept and the oldest snapshot against which a delta can be written.
func (c *core) endInterval() (removed []*removals, floor uint32) {
	i := &c.delta
	keep := i.keep.Load()
	// Only a merge can still need the intervals before keep, so they move to earlier or are dropped.
	for len(i.removed) > 1 && i.removed[0].since < keep {
		i.bytes -= i.removed[0].bytes
		i.earlier = i.earlier.with(i.removed[0], i.mergeFrom.Load(), i.limit/earlierShare)
		if len(c.pending) == 0 && !i.removed[0].lost {
			i.spare = i.removed[0] // no pending snapshot reads it
		}
		i.removed = slices.Delete(i.removed, 0, 1)
	}
	// The encoder gets a slice of its own, because the stage goes on changing i.removed. The intervals in it have
	// ended, so they no longer change.
	removed = slices.Clone(i.removed)
	floor = cmp.Or(i.earlier.since, removed[0].since)
	if removed[0].lost {
		// No delta can span a lost interval, so the floor is the snapshot at its end. Only the first interval can be
		// lost, because discardRemovals drops all others.
		floor = c.seq
		if len(removed) > 1 {
			floor = removed[1].since
		}
	}
	// The limit follows the size of the state. It is updated only here, so that a removal needs just a comparison.
	var tables int64
	for g := range c.tables {
		tables += c.bytesOf(c.tables[g].positions())
	}
	i.limit = max(minRemovedBytes, int(tables)/removedShare)
	i.removed = append(i.removed, c.newRemovals())
	return removed, floor
}

// Number returns the snapshot's sequence number within its store. With delta tracking, number 1 is
// the state that the store started with.
func (f *Frozen) Number() uint32 { return f.seq }

// CanEncodeDelta reports whether EncodeDelta can write a delta against the store's earlier snapshot
// since.
func (f *Frozen) CanEncodeDelta(since uint32) bool {
	return f.removed != nil && since >= f.floor && since < f.seq
}

// Unchanged reports whether the state is known not to have changed since the earlier snapshot
// since.
func (f *Frozen) Unchanged(since uint32) bool {
	// An access after the snapshot since would have set touched to at least since.
	return f.CanEncodeDelta(since) && f.touched < since
}

// Completed promises that no later snapshot will need a delta against a snapshot older than number.
// Any goroutine may call it.
func (f *Frozen) Completed(number uint32) {
	i := &f.core.delta
	// Several snapshots may be written at once, and an older one must not lower keep.
	for keep := i.keep.Load(); keep < number && !i.keep.CompareAndSwap(keep, number); {
		keep = i.keep.Load()
	}
}

// MayMergeFrom asks the store to allow deltas against the snapshots from number on in spite of Completed, for as
// long as that takes little memory. Any goroutine may call it.
func (f *Frozen) MayMergeFrom(number uint32) { f.core.delta.mergeFrom.Store(number) }

// Bytes estimates the size of the state in memory. It is 0 without delta tracking.
func (f *Frozen) Bytes() int64 { return f.bytes }

// EncodeDelta writes the delta of key group g against the earlier snapshot since. It writes a
// section of kind snapshot.ChangedKeys with all keys that may have changed, ordered by (hash,
// encoded key), and then the state of those keys as EncodeGroup does, except that large maps may
// be patches (see HasPatches). It fails unless CanEncodeDelta(since). Each key group can be encoded
// only once.
func (f *Frozen) EncodeDelta(since uint32, g int, w GroupWriter) error {
	if err := f.encodeChanges(since, g, w); err != nil {
		return fmt.Errorf("delta of operator %q, key group %d: %w", f.core.operator, g, err)
	}
	return nil
}

func (f *Frozen) encodeChanges(since uint32, g int, w GroupWriter) error {
	p, err := f.begin(g)
	switch {
	case err != nil:
		return err
	case !f.CanEncodeDelta(since):
		return fmt.Errorf("the changes between snapshots %d and %d were not tracked", since, f.seq)
	}
	s := f.scratch
	s.entries = s.entries[:0]
	if p.array != nil {
		f.collect(p, since)
		f.order(p)
	}
	f.collectLogged(g, since)
	// Like the removed keys, the new keys of a log have no entry that would list them.
	s.removed = f.appendLoggedKeys(s.removed[:0])
	if s.removed, err = f.earlier.appendKeys(s.removed, since, g-f.core.groups.First, f.core.keyBytes); err != nil {
		return err
	}
	for _, r := range f.removed {
		// The snapshot since already lacks the keys that were removed before it.
		if r.since < since || r.groups == nil {
			continue
		}
		if s.removed, err = parseRemoved(s.removed, r.groups[g-f.core.groups.First], f.core.keyBytes); err != nil {
			return err
		}
	}
	slices.SortFunc(s.removed, Key.Compare)
	// A restore discards the older state of each listed key. So a removed key is one that is listed, but has no value
	// in the sections that follow.
	if err := f.changedKeys(w); err != nil {
		return err
	}
	return f.sections(since, w)
}

// changedKeys writes the section that merges the keys of the collected entries with the removed
// keys.
func (f *Frozen) changedKeys(w GroupWriter) error {
	s := f.scratch
	words := int(f.core.size / 8)
	count := 0
	data := s.data[:0]
	removed := s.removed
	var last Key
	take := func(k Key) {
		// A key may have been removed several times, and may have an entry again.
		if count == 0 || last.Compare(k) != 0 {
			data = snapshot.AppendItem(data, f.core.keyBytes, k.Encoded)
			count++
		}
		last = k
	}
	for i := 0; i < len(s.entries); i += words {
		e := entry.Ptr(unsafe.Pointer(&s.entries[i]))
		k := f.keyOf(e)
		for len(removed) > 0 && removed[0].Compare(k) <= 0 {
			take(removed[0])
			removed = removed[1:]
		}
		take(k)
	}
	for _, k := range removed {
		take(k)
	}
	s.data = data
	// The keys point into the lists of removals, which the pooled scratch must not keep alive.
	clear(s.removed)
	if count == 0 {
		return nil
	}
	return w.Section(snapshot.State{Kind: snapshot.ChangedKeys}, count, data)
}
