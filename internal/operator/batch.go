package operator

import (
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
)

// To bind a record is to find or create the entry of its key. Many records are bound together, so that their cache
// misses overlap.
//
// If the store is much larger than the CPU cache, a batch is bound in chunks of chunkRecords. While
// the operator works on one chunk, Tick prefetches the entries of the next chunk and the arena blocks
// of the next records, prefetchRecords at a time. For example, the entries of the records 64 to 127 are prefetched
// during the records 0 to 63, and Tick(64) binds them.
const (
	chunkRecords    = 64
	prefetchRecords = heap.PrefetchStep // a divisor of chunkRecords
	// With a tier, the growth of the bound entries is checked every growthRecords records.
	growthRecords = 16
	// The strings of records are prefetched stringRecords at a time, and as many records ahead.
	stringRecords = 4
	// An operator with at most storingArena bytes in its arena may never read the strings of its records.
	storingArena = 1 << 20
)

// batch is the position of a keyed operator in its current batch.
type batch struct {
	// entries has the entries of the bound records, of which the first has the index first.
	entries []entry.Ptr
	first   int
	// nextTick is the index at which Tick next does work: the lowest of the other three.
	nextTick, nextClock, nextPrefetch, nextStrings int

	// If prefetches is false, the records before end are bound, and their growth is checked at nextPrefetch.
	prefetches bool
	end        int
	// keys and hashes are those of the whole batch.
	keys   erased.Slice
	hashes []uint32
	// times is the argument of BeginKeys.
	times []int64
	ahead heap.Lookahead
	// records is the first of the records, each of recordSize bytes, or nil without ShowRecords.
	records    unsafe.Pointer
	recordSize uintptr
	// strings locates the strings of the records.
	strings memory.Strings
	// repeated backs entries if all keys are equal.
	repeated []entry.Ptr
}

// BeginBatch starts a batch, and fires the overdue timers of its keys. times is rows.Times, unless the
// operator calls Observe. From here until EndBatch, a panic is attributed to the current key.
func (k *Keyed) BeginBatch(rows *stage.Rows, times []int64) error {
	k.Count(rows, times)
	if k.clock != nil {
		if err := k.requireTimes(rows); err != nil {
			return err
		}
	}
	return k.BeginKeys(rows.Keys, rows.Hashes, times)
}

// Count is the part of BeginBatch that accounts for the records. No batch may be in progress.
func (k *Keyed) Count(rows *stage.Rows, times []int64) {
	k.endDowntime()
	k.leaveTier(rows.Keys.Len)
	k.CountIn(rows.Keys.Len)
	if k.clock != nil {
		k.clock.times = rows.Times
	}
	latest := k.Observe(times)
	if k.eventTimers && k.guard != nil {
		k.guard.latest = max(k.guard.latest, latest)
	}
}

// BeginKeys is the rest of BeginBatch, for an operator that handles only some records of a batch through the
// store, or handles them later. If times is nil, it fires no timers and cannot fail.
func (k *Keyed) BeginKeys(keys erased.Slice, hashes []uint32, times []int64) error {
	b := &k.batch
	b.keys = keys
	b.hashes = hashes
	b.times = times
	k.beginStrings()
	// Overdue timers fire for the bound keys before the first record, so such a batch cannot be bound in chunks.
	overdue := times != nil && k.due.overdue()
	b.prefetches = !overdue && keys.Len > chunkRecords && k.store.LookAhead(&b.ahead, hashes)
	if b.prefetches {
		b.ahead.Prefetch(0, chunkRecords)
		k.bindChunk(0)
		b.nextPrefetch = 0
	} else {
		k.bindLimited(0)
	}
	if overdue {
		if err := k.fireAllOverdue(times); err != nil {
			return err
		}
		k.store.Tick()
	}
	if k.clock != nil {
		k.clock.showRecords()
	}
	b.nextClock = k.store.Pace()
	b.nextTick = min(b.nextClock, b.nextPrefetch, b.nextStrings)
	return nil
}

// beginStrings prepares the prefetching of the records' strings, which another core has written. Without it,
// "orders -job reduce" of bench takes 1.05 times the CPU time.
func (k *Keyed) beginStrings() {
	b := &k.batch
	b.nextStrings = math.MaxInt
	storesRecords := !k.Folds && k.Cursor.Arena.Live() > storingArena
	if records := k.Context.Current.Batch; records != nil && storesRecords {
		b.strings = records.Strings()
		if !b.strings.Empty() {
			b.nextStrings = 0
		}
	}
}

// bindLimited looks up the entries from the record first on, as many as the store can hold at once.
func (k *Keyed) bindLimited(first int) {
	b := &k.batch
	k.running = noUserCode
	if k.keys.Size == 0 && first < b.keys.Len { // The type has only one key.
		k.bind(k.keys.Sub(b.keys, 0, 1), b.hashes)
		b.repeated = slices.Grow(b.repeated[:0], b.keys.Len)[:b.keys.Len-first]
		for i := range b.repeated {
			b.repeated[i] = b.entries[0]
		}
		b.entries, b.end = b.repeated, b.keys.Len
	} else {
		b.end = first + k.bind(k.keys.Sub(b.keys, first, b.keys.Len), b.hashes[first:])
	}
	b.first, b.nextPrefetch = first, b.end
	if k.Context.Tier != nil {
		b.nextPrefetch = min(first+growthRecords, b.end)
	}
}

// fireAllOverdue fires the overdue timers of all keys of the batch. It ends with the first records bound.
func (k *Keyed) fireAllOverdue(times []int64) error {
	for b := &k.batch; ; k.bindLimited(b.end) {
		if err := k.fireOverdue(times[b.first:b.end]); err != nil {
			return err
		}
		if b.end == b.keys.Len {
			if b.first > 0 {
				k.bindLimited(0)
			}
			return nil
		}
	}
}

// bind looks up the entries of the first keys, as many as the store can hold, and returns their number.
func (k *Keyed) bind(keys erased.Slice, hashes []uint32) int {
	n := k.store.bindSome(keys, hashes)
	k.batch.entries, k.batch.first = k.store.Entries(), 0
	k.running = keyedCode
	return n
}

// bindChunk looks up the entries of the chunk that begins at the record first.
func (k *Keyed) bindChunk(first int) {
	b := &k.batch
	end := min(first+chunkRecords, b.keys.Len)
	k.running = noUserCode
	k.store.bindChunk(k.keys.Sub(b.keys, first, end), b.hashes[first:end])
	b.entries, b.first = k.store.Entries(), first
	k.running = keyedCode
}

// Tick must be called for every record of a batch, in order, and before Seek(i). It makes the record
// the current one for failures, looks up further entries, and keeps the clock of the TTL current during a slow
// batch. Tick and Seek are separate so that both are inlined.
func (k *Keyed) Tick(i int) {
	k.Context.Current.Index = i
	if i == k.batch.nextTick {
		k.tick(i)
	}
}

// tickAt does the work of Tick.
func (k *Keyed) tickAt(i int) {
	k.requireIntact()
	b := &k.batch
	if i == b.nextClock {
		b.nextClock += k.store.Tick()
	}
	if i == b.nextStrings {
		b.nextStrings += stringRecords
		b.strings.Prefetch(b.nextStrings, stringRecords)
	}
	switch {
	case i != b.nextPrefetch:
	case !b.prefetches && (i == b.end || k.store.HasGrown()):
		k.bindLimited(i)
	case !b.prefetches:
		b.nextPrefetch = min(i+growthRecords, b.end)
	default:
		if i == b.first+chunkRecords {
			k.bindChunk(i)
		}
		b.ahead.Prefetch(i+chunkRecords, prefetchRecords)
		k.store.PrefetchBlocks(i - b.first)
		b.nextPrefetch += prefetchRecords
	}
	b.nextTick = min(b.nextClock, b.nextPrefetch, b.nextStrings)
}

// Seek makes the key of the batch's record i the current key.
func (k *Keyed) Seek(i int) { k.Cursor.P = k.batch.entries[i-k.batch.first] }

// BoundFrom returns the index of the first record whose entry is bound. While it stays the same during a batch, entries
// do not move, so two records have the same key if they have the same entry.
func (k *Keyed) BoundFrom() int { return k.batch.first }

// ShowRecords lets the states of k prefetch for the later records of the batch that has begun.
func (k *Keyed) ShowRecords(rows *stage.Rows) {
	k.batch.records, k.batch.recordSize = rows.Vals.RawFirst(), rows.Layout.Records.Size
	if k.Cursor.Upcoming == nil {
		k.Cursor.Upcoming = k.upcoming
	}
}

// upcoming implements entry.Cursor.Upcoming.
func (k *Keyed) upcoming() (records unsafe.Pointer, size uintptr, entries []entry.Ptr) {
	b, i := &k.batch, k.Context.Current.Index
	if b.records == nil || uint(i-b.first) >= uint(len(b.entries)) {
		return nil, 0, nil
	}
	return unsafe.Add(b.records, uintptr(i)*b.recordSize), b.recordSize, b.entries[i-b.first:]
}

// Repeats reports whether a later record i has the current key and needs no
// work of Tick. Pointers into the key's state then stay valid.
func (k *Keyed) Repeats(i int) bool {
	b := &k.batch
	return i != b.nextTick && i-b.first < len(b.entries) && b.entries[i-b.first] == k.Cursor.P
}

// EndBatch ends the batch. It need not be called after an error, which ends the task.
func (k *Keyed) EndBatch() {
	k.requireIntact()
	b := &k.batch
	k.running = noUserCode
	b.entries = nil
	b.keys = erased.Slice{}
	b.hashes = nil
	b.times = nil
	b.records = nil
	k.store.Release()
	k.store, k.Cursor.P, k.unbound = k.main, nil, erased.Ref{}
}

// Loop returns a record loop that calls handle for each record, with the record's key as the current key.
// An operator writes a loop of its own only where one more call per record would show.
//
//go:noinline
func (k *Keyed) Loop(handle func(rows *stage.Rows, i int) error) func(*stage.Rows) error {
	return func(rows *stage.Rows) error {
		if err := k.BeginBatch(rows, rows.Times); err != nil {
			return err
		}
		for i := range rows.Len() {
			k.Tick(i)
			k.Seek(i)
			if err := handle(rows, i); err != nil {
				return k.FailKey(err)
			}
		}
		k.EndBatch()
		return k.Main.Err()
	}
}
