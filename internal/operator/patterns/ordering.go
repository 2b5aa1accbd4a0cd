package patterns

import (
	"math"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
)

const (
	// chunkRecords is the number of records whose keys are looked up together.
	chunkRecords = 512
	// stringsLead is the number of records between the prefetch of a record's strings and its encoding.
	stringsLead = 2 * heap.PrefetchStep
	// cannotBegin is the note of a record that no step can capture as the first of a match.
	cannotBegin = 1
)

// ordering is the part of a matchOp that orders records once for the whole subtask. A record waits in the queue,
// and is matched from there, without a timer. If its key has another record with the same time, it first moves to
// the key's timeline, so that a snapshot never divides the millisecond of a key. All records move there if
// the queue is sparse.
//
// Among the records of a key and time, those in the timeline have arrived before those in the queue.
type ordering struct {
	// queue is nil if all records always wait in timelines. toTimelines is the record loop without the queue.
	queue       *queue
	toTimelines func(*stage.Rows) error
	// newestStored is the latest time of a record in a timeline, as far as it is known. It affects only the order
	// between keys.
	newestStored int64
	// restoredUntil is the latest time up to which a restored key has been matched. The watermark of a restore can be
	// lower. Records up to this time may be late, so they bypass the queue, in bypassing.
	restoredUntil int64
	bypassing     stage.Rows
	// horizon is before all records of the queue. A timer must not match the later records of its key beyond it.
	horizon int64
	// screens is true if the first conditions are evaluated when a record arrives.
	screens bool

	key    []byte
	keys   operator.KeyList
	chosen []item
	found  []bool
	// started has a bit for the hash of each record so far of a chunk that may begin a match.
	started [64]uint64
}

func (o *matchOp) openQueue() error {
	if !o.KeepByTime(o) {
		o.PrefetchOnly(o.waiting.Field()) // Without the queue, an arriving record only joins the waiting ones.
		return nil
	}
	o.toTimelines = o.In[0].Receive
	o.queue, o.In[0].Receive = newQueue(recordlog.Memory{Arena: o.Cursor.Arena, State: o.waiting.Field()}), o.receive
	o.newestStored, o.restoredUntil = math.MinInt64, math.MinInt64
	// A record must be diverted only once. The check of the input has tried the first step already.
	o.screens = o.spec.plain && (!o.Context.Diverts() || o.spec.program.HasOneBeginning())
	if r := o.Context.Restore; r != nil {
		o.newestStored = math.MaxInt64
		if r.MaxEventTime != nil {
			o.newestStored = *r.MaxEventTime
		}
	}
	if !o.IsByTime() {
		return nil
	}
	return o.InspectStore()
}

// InspectStore implements operator.ByTime. It finds restoredUntil.
func (o *matchOp) InspectStore() error {
	if o.Len() == 0 {
		return nil
	}
	matched := o.Field(matchedState)
	return o.EachStored(matched, func(_ erased.Ref, _ uint32, value []byte) error { // EachKey would put all keys into the next delta.
		at, err := matched.Decode([][]byte{value})
		if err == nil {
			o.restoredUntil = max(o.restoredUntil, at.(int64))
		}
		return err
	})
}

// LogSize implements operator.ByTime.
func (o *matchOp) LogSize() (records, outside int) { return o.queue.records, o.queue.indexBytes() }

// FreezeByTime implements operator.ByTime.
func (o *matchOp) FreezeByTime() heap.FrozenByTime {
	return &recordlog.Frozen{Logs: []recordlog.FrozenLog{o.queue.freeze(o.waiting.Timeline)}, MaxParallelism: o.Context.MaxParallelism}
}

// MoveToStore implements operator.ByTime.
func (o *matchOp) MoveToStore() error {
	o.PrefetchOnly(o.waiting.Field())
	return o.emptyQueue()
}

// receive adds a batch to the queue, or to the timelines while all state must be in the store.
func (o *matchOp) receive(rows *stage.Rows) error {
	if err := o.Place(rows); err != nil {
		return err
	}
	if !o.IsByTime() {
		return o.toTimelines(rows)
	}
	o.Count(rows, rows.Times)
	closed := max(o.Watermark, o.restoredUntil, connector.NoTimestamp)
	// Another core has written the strings, so their encoding would wait for memory. A join does the same.
	strings := rows.Strings()
	strings.Prefetch(0, stringsLead)
	for i, at := range rows.Times {
		if i%heap.PrefetchStep == 0 {
			strings.Prefetch(i+stringsLead, heap.PrefetchStep)
		}
		if at <= closed {
			o.bypassing.AddKeyed(rows, i)
			continue
		}
		o.Context.Current.Index = i
		o.UseKey(rows.Key(i))
		if err := o.enqueue(rows, i); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	return o.bypass()
}

// bypass passes records to add. It fires no overdue timers, which would overtake the queue.
func (o *matchOp) bypass() error {
	rows, current := &o.bypassing, &o.Context.Current
	if rows.Len() == 0 {
		return nil
	}
	whole := current.Batch
	current.Batch = rows
	if err := o.BeginKeys(rows.Keys, rows.Hashes, nil); err != nil {
		return err
	}
	for i := range rows.Len() {
		o.Tick(i)
		o.Seek(i)
		if err := o.add(rows, i); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	rows.Reset()
	current.Batch, o.newestStored = whole, max(o.newestStored, o.restoredUntil)
	return o.Main.Err()
}

// enqueue adds a record to the queue.
func (o *matchOp) enqueue(rows *stage.Rows, i int) error {
	v, at := rows.Val(i), rows.Times[i]
	encoded, err := o.waiting.Encode(v)
	if err != nil {
		return err
	}
	o.key = o.AppendKey(o.key[:0], rows.Key(i))
	size, err := recordlog.Size(o.key, encoded)
	if err != nil {
		return err
	}
	r := o.queue.add(size, rows.Hashes[i], at, o.key, encoded)
	if o.screens && inUTC(v, o.spec.times) {
		o.setCurrent(v, at)
		if !o.matcher.CanBegin() {
			r.Note = cannotBegin
		}
		o.Context.Current.Stored = stage.Stored{}
	}
	return o.err
}

// matchQueue matches records of the queue up to a watermark, and fires the timers before each. It returns what
// is left of the budget.
func (o *matchOp) matchQueue(wm int64, budget int) (left int, more bool, err error) {
	for {
		first, ok := o.queue.earliest()
		o.horizon = math.MaxInt64
		if ok {
			o.horizon = first - 1
		}
		if !ok || first > wm {
			err := o.compact()
			return budget, err != nil, err
		}
		fired, more, err := o.FireTimers(first-1, budget)
		budget -= fired
		if more || err != nil || budget <= 0 {
			return 0, true, err
		}
		chunk := o.queue.take(min(wm, o.beforeTimers(first)), min(budget, chunkRecords))
		chosen, err := o.choose(chunk)
		if err == nil {
			err = o.handle(chosen, o.matchOne)
		}
		if err != nil {
			return 0, true, err
		}
		o.queue.release(chunk)
		budget = max(budget-len(chunk), 0)
	}
}

// compact moves all records to the timelines if the queue is sparse.
func (o *matchOp) compact() error {
	if !o.queue.isSparse() {
		return nil
	}
	return o.emptyQueue()
}

// emptyQueue moves all records to the timelines.
func (o *matchOp) emptyQueue() error {
	for _, ok := o.queue.earliest(); ok; _, ok = o.queue.earliest() {
		chunk := o.queue.take(math.MaxInt64, chunkRecords)
		if err := o.handle(chunk, func(it item, _ bool) { o.moveToTimeline(it) }); err != nil {
			return err
		}
		o.queue.release(chunk)
	}
	o.queue.shrink()
	o.horizon = math.MaxInt64
	return nil
}

// beforeTimers returns the time up to which records can be matched, beginning at first, before a timer that can
// have a result must fire. The results of all keys then stay in time order.
func (o *matchOp) beforeTimers(first int64) int64 {
	limit, silent := int64(math.MaxInt64), o.matcher.ExpiresSilently()
	if !silent { // The records may set such timers.
		limit = operator.Shift(first, o.spec.program.ShortestLimit)
	}
	if at, ok := o.EarliestTimer(); ok && (!silent || first <= o.newestStored) {
		limit = min(limit, at)
	}
	return max(limit, first)
}

// choose returns the records of a chunk that can have an effect: those that may begin a match, and those whose
// key has state. The others are never decoded.
func (o *matchOp) choose(chunk []item) ([]item, error) {
	if !o.screens {
		return chunk, nil
	}
	if err := o.decodeKeys(chunk); err != nil {
		return nil, err
	}
	o.found = slices.Grow(o.found[:0], len(chunk))[:len(chunk)]
	o.Contains(o.keys.Keys, o.keys.Hashes, o.found)
	o.chosen = o.chosen[:0]
	clear(o.started[:])
	sortsTies := o.spec.program.Compare != nil
	for i, it := range chunk {
		word, bit := &o.started[it.hash/64%uint32(len(o.started))], uint64(1)<<(it.hash%64)
		// A record that has arrived later may be matched first, and begin a match that this one continues.
		mayBeOvertaken := sortsTies && i+1 < len(chunk) && it.ties(chunk[i+1])
		if it.Note != cannotBegin || mayBeOvertaken {
			*word |= bit
		}
		if o.found[i] || *word&bit != 0 {
			o.chosen = append(o.chosen, it)
		}
	}
	return o.chosen, nil
}

func (o *matchOp) decodeKeys(items []item) error {
	o.Resize(&o.keys, len(items))
	for i, it := range items {
		if err := o.DecodeKey(&o.keys, i, it.hash, it.Key()); err != nil {
			return o.Fail(err)
		}
	}
	return nil
}

// handle calls fn for each record, with its key as the current key. tied is true if the next record may have the
// same key and time.
func (o *matchOp) handle(items []item, fn func(it item, tied bool)) error {
	if err := o.decodeKeys(items); err != nil {
		return err
	}
	if err := o.BeginKeys(o.keys.Keys, o.keys.Hashes, nil); err != nil {
		return err
	}
	current := &o.Context.Current
	for i, it := range items {
		o.Tick(i)
		o.Seek(i)
		current.InTimer, current.Timer = true, it.Time // A failure is reported as for a record from the timeline.
		fn(it, i+1 < len(items) && it.ties(items[i+1]))
		if o.err != nil {
			return o.FailKey(o.err)
		}
	}
	current.InTimer = false
	o.EndBatch()
	return nil
}

// matchOne matches a record that is due, or leaves that to the timer of its key.
func (o *matchOp) matchOne(it item, tied bool) {
	if stored := o.waiting.First(); tied || it.Time == math.MaxInt64 || stored != nil && stored.Time <= it.Time {
		o.moveToTimeline(it)
		return
	}
	v, err := o.waiting.GetOutside(uint64(it.at), it.Value())
	o.check(err)
	if o.err == nil {
		o.matchAlone(v, it.Value(), it.Time)
	}
}

func (o *matchOp) moveToTimeline(it item) {
	o.check(o.waiting.AddEncoded(it.Time, 0, it.Value()))
	o.Schedule(entry.EventTime, it.Time)
	o.newestStored = max(o.newestStored, it.Time)
}

// matchAlone matches the only record that the current key has at a time, and moves the key's timer.
func (o *matchOp) matchAlone(v erased.Ref, encoded []byte, at int64) {
	m := o.matcher
	o.load(&m.Progress)
	o.expire(at)
	o.accept(v, encoded, matcher.RecordID{Time: at})
	o.store(&m.Progress, at)
	if o.err != nil {
		return
	}
	next, ok := nextMatchTimer(m, o.waiting.Timeline)
	if old, set := o.NextTimer(entry.EventTime); set && (!ok || old != next) {
		o.Cursor.Timers.Delete(entry.EventTime, old)
	}
	if ok {
		o.SetTimer(entry.EventTime, next)
	}
}
