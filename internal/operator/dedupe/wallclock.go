package dedupe

import (
	"math"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/dedupe/passed"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

// wallClockOp is the operator of Dedupe on the wall clock. A horizon delays the expiry of its keys.
type wallClockOp struct {
	operator.Keyed
	ttl time.Duration
	// seen holds the passed.Times of a key, of which one fits into the narrowest slot. A state.Value would allocate a copy
	// for each duplicate.
	seen *cell.Single
	// horizon is the current one. The cursor has a copy, which must not change.
	horizon    passed.Horizon
	marks      passed.WatermarkLog
	scratch    passed.Times
	duplicates *stage.Tally

	// The other fields apply if the store has logs. reviser is the method revise, bound once. times are those of the
	// current batch, and firsts has the indexes of its records that are no duplicates.
	logged  bool
	reviser heap.Reviser
	times   []int64
	firsts  []int
}

func (o *wallClockOp) DeclareStates(r *state.Registry) (operator.States, error) {
	// Earlier releases stored no times.
	withoutTimes := state.Migrate(func(bool) ([]byte, error) { return []byte{}, nil })
	options := cell.Collect([]state.Option{state.TTL(o.ttl), cell.Packed[state.Option](cell.Compact), withoutTimes})
	o.seen = cell.NewSingle((*cell.Registry)(r), "seen", entry.Value, anycodec.TypeOf[[]byte](), options)
	states := operator.RegistryStates(r)
	o.In[0].Receive = o.receive
	if o.logged = o.CanLog(); o.logged {
		o.In[0].Receive, o.reviser = o.receiveIntoLogs, o.revise
		states.Logged = true
	}
	return states, nil
}

func (o *wallClockOp) Open(c *stage.Context) error {
	o.horizon = passed.Horizon{ReadUntil: restoredReadUntil(c.Restore), Watermark: math.MinInt64, PassedBefore: math.MinInt64}
	o.Cursor.Hold = o.horizon
	if c.ScheduledRun { // The run stops before its sources report anything after the backlog.
		started := c.Now()
		c.AfterBacklog(func() { o.horizon.ReadUntil = max(o.horizon.ReadUntil, started) })
	}
	o.duplicates = c.Tally(health.Duplicate).Exported()
	return o.Keyed.Open(c)
}

// restoredReadUntil takes the beginning of the downtime if the snapshot has no such time.
func restoredReadUntil(r *stage.Restore) int64 {
	switch {
	case r == nil || len(r.Downtimes) == 0:
		return math.MinInt64
	case r.ReadUntil != nil:
		return *r.ReadUntil
	}
	return r.Downtimes[0].From
}

// moveHorizon applies the progress of the input. It precedes batches and snapshots.
func (o *wallClockOp) moveHorizon() {
	now := o.Context.Now()
	o.horizon.ReadUntil = max(o.horizon.ReadUntil, min(o.Context.ReadUntil(), now))
	// A source without event time sends the final watermark while it runs.
	if o.Watermark != math.MaxInt64 {
		o.marks.Advance(&o.horizon, o.Watermark, now, o.ttl.Milliseconds())
	}
	if o.Cursor.Hold != o.horizon {
		o.Cursor.Hold = o.horizon
	}
}

// Snapshot implements stage.Operator.
func (o *wallClockOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	o.moveHorizon()
	if err := o.trimLogs(recordsPerBarrier); err != nil {
		return stage.Part{}, err
	}
	part, err := o.Keyed.Snapshot(b)
	part.ReadUntil = new(o.horizon.ReadUntil)
	return part, err
}

func (o *wallClockOp) receive(b *stage.Rows) error {
	o.moveHorizon()
	if err := o.BeginBatch(b, b.Times); err != nil {
		return err
	}
	var duplicates int64
	for i, ts := range b.Times {
		o.Tick(i)
		o.Seek(i)
		first, err := o.isFirst(ts)
		if err != nil {
			return o.FailKey(err)
		}
		if first {
			o.Main.Emit(b.Val(i), ts)
		} else {
			duplicates++
		}
	}
	o.EndBatch()
	o.duplicates.Add(duplicates, nil)
	return o.Main.Err()
}

// isFirst reports whether a record of the current key is no duplicate, and notes it.
func (o *wallClockOp) isFirst(ts int64) (bool, error) {
	if times, seen := o.lookup(); !o.passes(ts, times, seen) {
		return false, nil
	}
	return true, o.seen.Store(erased.RefTo((*[]byte)(&o.scratch)))
}

// passes reports whether a record is no duplicate, given the times of its key. If so, it sets scratch to the new times.
func (o *wallClockOp) passes(ts int64, times passed.Times, seen bool) bool {
	ttl := o.ttl.Milliseconds()
	if seen && times.Matches(ts, ttl) {
		return false
	}
	o.scratch = times.AppendWith(o.scratch[:0], ts, operator.Shift(o.horizon.Watermark, -ttl))
	return true
}

// lookup returns the times of the current key. They are valid until the state changes.
func (o *wallClockOp) lookup() (times passed.Times, seen bool) {
	p := o.Cursor.P
	if o.seen.Field.Has(p) {
		o.seen.Read(p) // It removes an expired value.
	}
	if !o.seen.Field.Has(p) {
		return nil, false
	}
	return memory.ByteStringAt(o.seen.Slot(p)).Bytes(o.Cursor.Arena), true
}
