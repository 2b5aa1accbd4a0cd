package stream

import (
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
)

// temporalJoinOp is the operator of the temporal joins. Each key has a timeline of waiting records, a
// timeline of versions, and one timer: at or before the time of its first record, and the time at
// which its first version ends.
//
// The records of a key are joined in time order, so a version that has ended at the time of one
// record is not needed for any other, and the valid version is always the first.
type temporalJoinOp[K comparable, A, B, Out any] struct {
	joinOp[K, Out]
	spec       *temporalSpec
	join       func(*A, *B) Out
	isDeletion func(B) bool
	records    *timeline.Records[A]
	versions   *timeline.Records[B]
	table      temporalVersions
	late       [2]joinLate
	unmatched  *atomic.Int64
}

// temporalVersions is the versions of the current key. The note of a deletion is 1.
type temporalVersions struct {
	line      *timeline.Timeline
	retention lookupSpan
}

// first returns the first version, or nil, and the time from which it is not needed. ends is false
// if there is no such time.
//
// A deletion is kept for the retention, so that a late version from before it does not bring the
// key back. Without a retention that would be forever, so it is removed at its own time.
func (v temporalVersions) first() (it *timeline.Item, end int64, ends bool) {
	if it = v.line.First(); it == nil {
		return nil, 0, false
	}
	if end, ends = v.retention.after(it.Time); !ends && it.Note == 1 {
		return it, it.Time, true
	}
	if next := v.line.Next(); next != nil && (!ends || next.Time < end) {
		return it, next.Time, true
	}
	return it, end, ends
}

// advance removes the versions that have ended at t. It returns the version that is valid at t, or
// nil.
func (v temporalVersions) advance(t int64) *timeline.Item {
	for {
		it, end, ends := v.first()
		switch {
		case ends && end <= t:
			v.line.RemoveFirst()
		case it == nil || it.Time > t || it.Note == 1:
			return nil
		default:
			return it
		}
	}
}

func (o *temporalJoinOp[K, A, B, Out]) Input() any {
	return joinReceiver[K, A, Out]{&o.joinOp, o.addRecord}
}

// SecondInput implements stage.TwoInput.
func (o *temporalJoinOp[K, A, B, Out]) SecondInput() any {
	return joinReceiver[K, B, Out]{&o.joinOp, o.addVersion}
}

func (o *temporalJoinOp[K, A, B, Out]) Open(c *stage.Context) error {
	r := o.spec.registry.Bind(&o.Cursor)
	o.records, o.versions = declareTemporalStates[A, B](o.spec, r, &o.Cursor)
	if err := r.Err(); err != nil {
		return err
	}
	o.table = temporalVersions{o.versions.Line, o.spec.retention}
	for i := range o.late {
		o.late[i] = newJoinLate(c, i, o.Sides[o.spec.lateTags[i]], o.Key)
	}
	o.late[1].drops = nil // Late versions are not dropped.
	o.unmatched = c.Metrics.Counter(lookupUnmatched)
	o.Main.CountInto(&c.Metrics.RecordsOut)
	err := o.OpenKeyed(c, operator.KeyedConfig[K]{States: operator.RegistryStates(r), OnTimer: o.onTimer, Windowed: true})
	if _, changed := o.ChangedDetail("versions"); err != nil || !changed {
		return err
	}
	return o.EachKey(func(K) error { // The retention has changed.
		o.scheduleVersions()
		return nil
	})
}

func (o *temporalJoinOp[K, A, B, Out]) addRecord(a *A, ts int64) error {
	switch {
	case ts < o.Watermark || ts == connector.NoTimestamp:
		return joinReject(&o.late[0], a, ts, o.Watermark)
	case ts == o.Watermark:
		return o.emit(a, ts)
	}
	if err := o.records.Add(ts, 0, a); err != nil {
		return err
	}
	o.schedule(entry.EventTime, ts)
	return nil
}

func (o *temporalJoinOp[K, A, B, Out]) addVersion(b *B, ts int64) error {
	if ts == connector.NoTimestamp {
		return joinNoTimestamp(1)
	}
	if err := o.versions.Add(ts, joinFlag(o.isDeletion != nil && o.isDeletion(*b)), b); err != nil {
		return err
	}
	if ts > o.Watermark {
		o.scheduleVersions()
		return nil
	}
	o.table.advance(o.Watermark) // The kit has fired the key's overdue timers.
	o.scheduleVersions()
	return joinReject(&o.late[1], b, ts, o.Watermark)
}

func (o *temporalJoinOp[K, A, B, Out]) scheduleVersions() {
	if _, end, ends := o.table.first(); ends {
		o.schedule(entry.EventTime, end)
	}
}

// emit joins a record. No earlier record of its key may be waiting.
func (o *temporalJoinOp[K, A, B, Out]) emit(a *A, ts int64) (err error) {
	var b *B
	if it := o.table.advance(ts); it != nil {
		if b, err = o.versions.Get(it); err != nil {
			return err
		}
	} else if !o.spec.left {
		o.unmatched.Add(1)
		return nil
	}
	return emitJoined(&o.joinOp, stage.Stored{Value: a, Partner: b, EventTime: ts}, o.join, a, b, ts)
}

// onTimer joins the records up to at. It then removes the versions that neither a waiting record
// nor a record at the watermark needs.
func (o *temporalJoinOp[K, A, B, Out]) onTimer(_ K, _ entry.Domain, at int64) error {
	needed := o.Watermark
	for it := o.records.Line.First(); it != nil; it = o.records.Line.First() {
		if it.Time > at {
			needed = min(needed, it.Time)
			o.schedule(entry.EventTime, it.Time)
			break
		}
		a, err := o.records.Get(it)
		if err == nil {
			err = o.emit(a, it.Time)
		}
		if err != nil {
			return o.FailKey(err)
		}
		o.records.Line.RemoveFirst()
	}
	o.table.advance(needed)
	o.scheduleVersions()
	return nil
}
