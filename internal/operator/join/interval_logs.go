package join

import (
	"errors"
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// One in crowdedSample records that are added to a full chain moves its bucket to the store, if the chain has
	// crowdedChain records. That bounds the work of a search or a move, and the size of a key's value while a snapshot
	// encodes it.
	crowdedSample = 4096
	crowdedChain  = crowdedSample / 2
	// maxBuckets keeps the size of the index within 32 bits.
	maxBuckets = 1 << 30
	// The partners of a record are prefetched prefetchLead records ahead.
	prefetchLead = 8
)

// intervalLogs holds the records of an inner join whose keys have few records. Such a key has no entry and no
// timer: its records are in the log of their input, and the index finds them by hash. If the memory of a tier
// runs short, the oldest records of a log go to local files (interval_spill.go).
//
// The records of a key are either all in the logs or all in the store. The store has the restored keys that have not
// gone to files (interval_restore.go), those that would keep an expired part of a log alive, and those of a bucket with
// a full chain that is searched twice or is very long, because its trees suit keys with many records on both inputs. The
// first search costs less than a move, and is the only one if each key has one record on the other input. A key leaves
// the store when all its records have expired.
type intervalLogs struct {
	logs  [2]log
	index index
	// tide follows the number of records in the logs.
	tide memory.Tide
	// watermark is the one that the logs have applied. snapshot is the number of the next snapshot.
	watermark int64
	snapshot  uint32

	// crowding counts the records that were added to a full chain since the last sample. crowded holds the hashes whose
	// buckets must move.
	crowding int64
	crowded  []uint32

	// While prepared is true, buckets and stored have an element for each record of the batch. forStore holds the stored records.
	prepared bool
	buckets  []*bucket
	stored   []bool
	forStore stage.Rows

	key   []byte
	found []located
	// walks holds the chains that prefetchChains is following.
	walks []chainWalk
	// blocks holds the records in found that were read from files.
	blocks []byte
	keys   operator.KeyList
}

// newLogs returns nil if the operator cannot use logs. An outer join needs a timer for each unmatched record.
func (o *intervalOp) newLogs() *intervalLogs {
	if o.spec.outer != [2]bool{} || !o.KeepByTime(o) {
		return nil
	}
	l := &intervalLogs{watermark: math.MinInt64, snapshot: 1}
	for i, side := range o.sides {
		l.logs[i] = newLog(recordlog.Memory{Arena: o.Cursor.Arena, State: side.line.Field()}, side.keep)
	}
	return l
}

// expireLogs applies the operator's watermark to the logs.
func (o *intervalOp) expireLogs() {
	if l := o.logs; l != nil && l.watermark != o.Watermark {
		l.watermark = o.Watermark
		for i := range l.logs {
			l.logs[i].expire(o.Watermark)
		}
	}
}

// LogSize implements operator.ByTime.
func (o *intervalOp) LogSize() (records, outside int) {
	l := o.logs
	return l.logs[0].records + l.logs[1].records, l.index.bytes() + l.runBytes()
}

// InspectStore implements operator.ByTime. The join asks the store about each key instead.
func (o *intervalOp) InspectStore() error { return nil }

// FreezeByTime implements operator.ByTime.
func (o *intervalOp) FreezeByTime() heap.FrozenByTime {
	l := o.logs
	f := &recordlog.Frozen{Number: l.snapshot, MaxParallelism: o.Context.MaxParallelism}
	for i := range l.logs {
		f.Logs = append(f.Logs, l.logs[i].freeze(o.sides[i].line.Timeline, l.watermark))
	}
	l.snapshot++
	return f
}

// route passes a batch to receiveWithLogs, or to toStore while all state must be in the store.
func (o *intervalOp) route(input int, rows *stage.Rows, toStore func(*stage.Rows) error) error {
	if err := o.Place(rows); err != nil {
		return err
	}
	l := o.logs
	for l.prepared = false; o.IsByTime() && !l.prepared; {
		if err := o.tidyLogs(rows.Len()); err != nil {
			return o.failLogs(err)
		}
		if err := o.findBuckets(input, rows); err != nil {
			return o.failLogs(err)
		}
		l.prepared = true
		if err := o.FitMemory(); err != nil { // The steps above can fill the store, and this one can replace the index.
			return err
		}
	}
	if !o.IsByTime() {
		return toStore(rows)
	}
	return o.receiveWithLogs(input, rows)
}

// receiveWithLogs is the record loop of an operator with logs.
func (o *intervalOp) receiveWithLogs(input int, rows *stage.Rows) error {
	l := o.logs
	o.Count(rows, rows.Times)
	o.divide(rows)
	stored, next := &l.forStore, 0
	l.prefetchChains(input, rows.Hashes)
	if err := o.BeginKeys(stored.Keys, stored.Hashes, stored.Times); err != nil {
		return err
	}
	// Another core has written the strings. Without their prefetching, "orders -job join" of bench takes 1.14 times the
	// CPU time.
	strings := rows.Strings()
	strings.Prefetch(0, prefetchLead)
	for i, ts := range rows.Times {
		if i%(prefetchLead/2) == 0 {
			strings.Prefetch(i+prefetchLead, prefetchLead/2)
		}
		if j := i + prefetchLead; j < len(l.buckets) {
			l.logs[1-input].prefetch(l.buckets[j][1-input], rows.Hashes[j])
		}
		var err error
		if l.stored[i] {
			o.Tick(next)
			o.Seek(next)
			o.Context.Current.Index, next = i, next+1
			err = o.add(input, rows.Val(i), ts)
		} else {
			o.Context.Current.Index = i
			err = o.addToLog(input, rows, i)
		}
		if err != nil {
			return o.failRecord(err)
		}
	}
	o.EndBatch()
	stored.Reset()
	return o.Main.Err()
}

// failLogs is Fail for an error that no record has caused, so it names none.
func (o *intervalOp) failLogs(err error) error {
	o.Context.Current = stage.Current{}
	return o.Fail(err)
}

// failRecord is FailKey, unless the disk has failed.
func (o *intervalOp) failRecord(err error) error {
	if errors.Is(err, heap.ErrTier) {
		return o.failLogs(err)
	}
	return o.FailKey(err)
}

// tidyLogs frees what has expired, moves what the logs must not keep, and makes room in the index for more records.
func (o *intervalOp) tidyLogs(more int) (err error) {
	l, arena := o.logs, o.Cursor.Arena
	o.expireLogs()
	for i := range l.logs {
		log := &l.logs[i]
		for ; log.owed > 0 && len(log.segments) > 1 && err == nil; log.owed-- {
			log.segments[0].Each(arena.View(), func(p recordlog.Position, r *recordlog.Record) {
				if err == nil && !r.Moved() && log.isLive(p, r) {
					err = o.moveBucket(r.Hash)
				}
			})
			log.dropFirst()
		}
		log.owed = 0
	}
	if err == nil {
		err = o.moveCrowded()
	}
	if err == nil {
		records := l.logs[0].records + l.logs[1].records + more
		l.tide.Observe(uint64(records))
		o.growIndex(records)
	}
	return err
}

// growIndex makes room in the index for a number of records.
func (o *intervalOp) growIndex(records int) {
	l := o.logs
	for l.index.len() < min(2*records, maxBuckets) {
		old, err := l.index.grow(o.Context.Pool)
		if err != nil {
			o.Cursor.Arena.Fail(err)
		}
		for i := range l.logs {
			l.relink(i, old[i])
		}
	}
}

// relink adds the records of a chain of an input to the index, whose buckets for them must have no chain of that input.
func (l *intervalLogs) relink(input int, k link) {
	log := &l.logs[input]
	if log.hasOneHash(k) { // The chain stays whole, which saves a cache miss for each further record.
		l.index.of(log.at(k.position()).Hash)[input] = k
		return
	}
	l.found = log.chain(l.found[:0], k)
	for _, r := range l.found {
		log.push(&l.index.of(r.Hash)[input], r)
	}
}

// shrinkIndex replaces an index that has four times the size that the records in memory need. That happens after a peak, and
// when other subtasks take a part of the memory that this one had.
func (o *intervalOp) shrinkIndex() {
	l := o.logs
	records := l.logs[0].records + l.logs[1].records + 1
	if l.index.len() <= max(4*2*records, pageBuckets) {
		return
	}
	l.index.close(o.Context.Pool)
	l.prepared = false
	o.growIndex(records)
	for input := range l.logs {
		log := &l.logs[input]
		for i := range log.segments {
			log.segments[i].Each(o.Cursor.Arena.View(), func(p recordlog.Position, r *recordlog.Record) {
				if !r.Moved() && log.isLive(p, r) {
					log.push(&l.index.of(r.Hash)[input], located{r, p})
				}
			})
		}
	}
}

// shrinkIndexAfterPeak calls shrinkIndex unless the records are likely to return soon.
func (o *intervalOp) shrinkIndexAfterPeak() {
	if l := o.logs; l != nil && l.tide.HasFallen(uint64(l.logs[0].records+l.logs[1].records)) {
		l.tide.Shrunk()
		o.shrinkIndex()
	}
}

// findBuckets finds the bucket of each record of a batch. It empties the buckets in which the batch would
// search a full chain for the second time. Those chains do not grow during the batch.
func (o *intervalOp) findBuckets(input int, rows *stage.Rows) error {
	l, n := o.logs, rows.Len()
	l.buckets, l.stored = slices.Grow(l.buckets[:0], n)[:n], slices.Grow(l.stored[:0], n)[:n]
	for i, hash := range rows.Hashes {
		l.buckets[i] = l.index.of(hash)
	}
	memory.Prefetch(unsafe.Slice((*uintptr)(unsafe.Pointer(unsafe.SliceData(l.buckets))), n), 1)
	for i, b := range l.buckets {
		searched := b[1-input]
		if !searched.isFull() || !l.logs[1-input].leadsTo(searched, rows.Hashes[i]) {
			continue
		}
		if searched.count() != searchedCount {
			b[1-input] = searched.withCount(searchedCount)
		} else if err := o.moveBucket(rows.Hashes[i]); err != nil {
			return err
		}
	}
	return nil
}

// divide decides for each key of a batch whether the store or the logs take its records.
func (o *intervalOp) divide(rows *stage.Rows) {
	l := o.logs
	clear(l.stored)
	if o.Len() > 0 {
		o.Contains(rows.Keys, rows.Hashes, l.stored)
	}
	for i, stored := range l.stored {
		if stored {
			l.forStore.AddKeyed(rows, i)
		}
	}
}

// addToLog is add for the record i of a batch, whose key is not in the store.
func (o *intervalOp) addToLog(input int, rows *stage.Rows, i int) error {
	l := o.logs
	own := &o.sides[input]
	other := &o.sides[1-input]
	v := rows.Val(i)
	key := rows.Key(i)
	ts := rows.Times[i]
	hash := rows.Hashes[i]
	b := l.buckets[i]
	o.UseKey(key)
	if ts < o.Watermark || ts == connector.NoTimestamp {
		return own.late.reject(v, ts, o.Watermark)
	}
	encoded, err := own.line.Encode(v)
	if err != nil {
		return err
	}
	l.key = o.AppendKey(l.key[:0], key)
	size, err := recordlog.Size(l.key, encoded)
	if err != nil {
		return err
	}
	added := l.logs[input].add(size, hash, ts, l.key, encoded)
	l.logs[input].push(&b[input], added)
	// The CPU could not predict a branch on whether the chain is full.
	l.crowding += flag(b[input].isFull())
	if l.crowding == crowdedSample {
		l.crowding = 0
		if l.logs[input].hasAtLeast(b[input], crowdedChain) {
			l.crowded = append(l.crowded, hash)
		}
	}
	from, to := operator.Shift(ts, own.from), operator.Shift(ts, own.to)
	l.found = l.logs[1-input].find(l.found[:0], b[1-input], hash, l.key, from, to)
	if len(l.logs[1-input].runs) > 0 {
		if err := l.findSpilled(&l.logs[1-input], hash, from, to); err != nil {
			return err
		}
	}
	for j, r := range l.found {
		if ahead := j + prefetchLead; ahead < len(l.found) {
			prefetchRecord(l.found[ahead].Record)
		}
		partner, err := other.line.GetOutside(uint64(r.at), r.Value())
		if err == nil && !own.line.Immutable {
			v, err = own.line.GetOutside(uint64(added.at), added.Value())
		}
		if err == nil {
			err = o.emitPair(input, v, partner, ts, r.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
