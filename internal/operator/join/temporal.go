package join

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// temporalSpec is the declaration of a temporal join. All subtasks share it.
type temporalSpec struct {
	Function
	retention  lookupSpan
	isDeletion func(erased.Ref) bool
	// lateTags holds the tag of each input for late records, or "".
	lateTags [2]string
}

// Temporal implements stream.TemporalJoin and stream.LeftTemporalJoin.
func Temporal(c *declare.Call, retention time.Duration, f Function) declare.Stream {
	f.declare(c)
	s := &temporalSpec{Function: f, retention: newLookupSpan(c, "the retention", retention, time.Millisecond), isDeletion: takeDeletions(c)}
	c.StoresValues = true
	c.JoinInEventTime()
	c.Describe("retention", s.retention)
	c.CheckStorable(0, f.types[0].Type)
	c.CheckStorable(1, f.types[1].Type)
	c.Keyed(f.out, func() operator.Stateful { return &temporalOp{spec: s} })
	s.lateTags = c.DeclareLate()
	c.Factory.SetEvolution(s.evolution())
	return c.Add()
}

func (s *temporalSpec) evolution() operator.Evolution {
	if s.retention == lookupForever {
		return operator.Evolution{Migration: operator.MigrateRecords}
	}
	return operator.BoundedEvolution(int64(s.retention))
}

// changedFrom is an entry.DetailRule.
func (s *temporalSpec) changedFrom(detail string) ([]change.Note, error) {
	stored, kind := strings.TrimSuffix(strings.TrimPrefix(detail, "(retention "), ")"), change.Info
	if d, err := time.ParseDuration(stored); err == nil && d.Milliseconds() < int64(s.retention) { // "forever" is no duration.
		kind = change.Incomplete
	}
	return []change.Note{kind.Notef("the retention changes from %s to %v", stored, s.retention)}, nil
}

// temporalOp is the operator of the temporal joins. Each key has a timeline of waiting records, a
// timeline of versions, and one timer: at or before the time of its first record, and the time at
// which its first version ends.
//
// The records of a key are joined in time order, so a version that has ended at the time of one
// record is not needed for any other, and the valid version is always the first.
type temporalOp struct {
	operator.Keyed
	spec              *temporalSpec
	emitPair          emitFunc
	records, versions *timeline.Records
	table             temporalVersions
	late              [2]lateInput
	unmatched         *stage.Tally
	pairs             operator.Pairs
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

func (o *temporalOp) DeclareStates(r *state.Registry) (operator.States, error) {
	s := o.spec
	state.EventTimers(r)
	versions := timeline.Config{Name: "versions", Detail: fmt.Sprintf("(retention %v)", s.retention), Changed: s.changedFrom, Note: timeline.Flag, NoteName: "Deleted"}
	o.records = timeline.Declare(&o.Cursor, timeline.Config{Name: "records", Waits: true}, s.types[0].In(r))
	o.versions = timeline.Declare(&o.Cursor, versions, s.types[1].In(r))
	o.table, o.emitPair = temporalVersions{o.versions.Timeline, s.retention}, s.bind(&o.Keyed)
	o.In[0].Receive = o.Loop(o.addRecord)
	o.In[1].Receive = o.Loop(o.addVersion)
	o.OnTimer = o.onTimer
	o.Windowed = true
	return operator.RegistryStates(r), nil
}

func (o *temporalOp) Open(c *stage.Context) error {
	err := o.Keyed.Open(c)
	o.late = [2]lateInput{newLateInput(&o.Keyed, 0, o.spec.lateTags), newLateVersions(&o.Keyed, o.spec.lateTags)}
	o.unmatched = o.DeferredTally(health.NoVersion).Exported()
	o.CountPairs(&o.pairs, true)
	if _, changed := o.ChangedDetail("versions"); err != nil || !changed {
		return err
	}
	return o.EachKey(func(erased.Ref) error { // The retention has changed.
		o.scheduleVersions()
		return nil
	})
}

func (o *temporalOp) addRecord(rows *stage.Rows, i int) error {
	a, ts := rows.Val(i), rows.Times[i]
	switch {
	case ts < o.Watermark || ts == connector.NoTimestamp:
		return o.late[0].reject(a, ts, o.Watermark)
	case ts == o.Watermark:
		return o.emit(a, ts)
	}
	if err := o.records.Add(ts, 0, a); err != nil {
		return err
	}
	o.Schedule(entry.EventTime, ts)
	return nil
}

func (o *temporalOp) addVersion(rows *stage.Rows, i int) error {
	b, ts := rows.Val(i), rows.Times[i]
	if ts == connector.NoTimestamp {
		return declare.NoTimestamp(1)
	}
	if err := o.versions.Add(ts, flag(o.spec.isDeletion != nil && o.spec.isDeletion(b)), b); err != nil {
		return err
	}
	if ts > o.Watermark {
		o.scheduleVersions()
		return nil
	}
	o.table.advance(o.Watermark) // The kit has fired the key's overdue timers.
	o.scheduleVersions()
	return o.late[1].reject(b, ts, o.Watermark)
}

func (o *temporalOp) scheduleVersions() {
	if _, end, ends := o.table.first(); ends {
		o.Schedule(entry.EventTime, end)
	}
}

// emit joins a record. No earlier record of its key may be waiting.
func (o *temporalOp) emit(a erased.Ref, ts int64) error {
	it := o.table.advance(ts)
	if it == nil {
		return o.emitUnmatched(a, ts)
	}
	b, err := o.versions.Get(it)
	if err != nil {
		return err
	}
	o.pairs.Found++
	return o.emitPair(a, b, 0, ts, ts)
}

// emitUnmatched handles a record for which no version is valid.
func (o *temporalOp) emitUnmatched(a erased.Ref, ts int64) error {
	o.pairs.Searched = max(o.pairs.Searched, ts)
	if o.spec.outer[0] {
		o.pairs.Alone++
		return o.emitPair(a, erased.Ref{}, 0, ts, ts)
	}
	o.unmatched.Defer(1, func() (string, string) {
		return operator.DescribeRecord(o.Context, o.CurrentKey(), ts), fmt.Sprintf("the second stream had no version for its key "+
			"at that time (retention: %v); check that both streams use the same key, raise the retention if versions "+
			"are rarer than that, or keep such records with stream.LeftTemporalJoin", o.spec.retention)
	})
	return nil
}

// onTimer joins the records up to at. It then removes the versions that neither a waiting record
// nor a record at the watermark needs.
func (o *temporalOp) onTimer(_ erased.Ref, _ entry.Domain, at int64) error {
	needed := o.Watermark
	for it := o.records.First(); it != nil; it = o.records.First() {
		if it.Time > at {
			needed = min(needed, it.Time)
			o.Schedule(entry.EventTime, it.Time)
			break
		}
		a, err := o.records.Get(it)
		if err == nil {
			err = o.emit(a, it.Time)
		}
		if err != nil {
			return o.FailKey(err)
		}
		o.records.RemoveFirst()
	}
	o.table.advance(needed)
	o.scheduleVersions()
	return nil
}
