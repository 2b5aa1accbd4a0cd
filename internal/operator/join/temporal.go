package join

import (
	"fmt"
	"math"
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
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// temporalSpec is the declaration of a temporal join. All subtasks share it.
type temporalSpec struct {
	Function
	retention  lookupSpan
	isDeletion func(erased.Ref) bool
	// isRequest is the function of stream.ForgetWhen, or nil.
	isRequest func(erased.Ref) bool
	// lateness is the value of stream.AllowedLateness in milliseconds.
	lateness int64
	// lateTags holds the tag of each input for late records, or "".
	lateTags [2]string
}

// Temporal implements stream.TemporalJoin and stream.LeftTemporalJoin.
func Temporal(c *declare.Call, retention time.Duration, f Function) declare.Stream {
	f.declare(c)
	s := &temporalSpec{Function: f, retention: newLookupSpan(c, "the retention", retention, time.Millisecond), isDeletion: takeDeletions(c)}
	s.isRequest = c.TakeForgetWhen(1)[0]
	s.lateness = c.LatenessMillis(c.TakeLateness())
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
// which its first version is removed.
//
// The waiting records of a key are joined in time order, so a version that has ended at the time of one
// of them is needed only for the allowed lateness.
type temporalOp struct {
	operator.Keyed
	spec              *temporalSpec
	emitPair          emitFunc
	records, versions *timeline.Records
	table             temporalVersions
	late              [2]lateInput
	unmatched         *stage.Tally
	pairs             operator.Pairs
	// removed is the time up to which earlier runs have removed the versions that had ended. It keeps a raised lateness
	// from admitting a record whose version is gone.
	removed int64
}

func (o *temporalOp) DeclareStates(r *state.Registry) (operator.States, error) {
	s := o.spec
	state.EventTimers(r)
	versions := timeline.Config{Name: "versions", Detail: fmt.Sprintf("(retention %v)", s.retention), Changed: s.changedFrom, Note: timeline.Flag, NoteName: "Deleted"}
	o.records = timeline.Declare(&o.Cursor, timeline.Config{Name: "records", Waits: true}, s.types[0].In(r))
	o.versions = timeline.Declare(&o.Cursor, versions, s.types[1].In(r))
	o.table, o.emitPair = temporalVersions{o.versions.Timeline, s.retention, s.lateness}, s.bind(&o.Keyed)
	o.In[0].Receive = o.Loop(o.addRecord)
	o.In[1].Receive = o.Loop(o.addVersion)
	o.OnTimer = o.onTimer
	o.Windowed = true
	return operator.RegistryStates(r), nil
}

func (o *temporalOp) Open(c *stage.Context) error {
	err := o.Keyed.Open(c)
	o.late = [2]lateInput{newLateRecords(&o.Keyed, o.spec.lateTags), newLateVersions(&o.Keyed, o.spec.lateTags)}
	o.removed = math.MinInt64
	if c.Restore != nil {
		o.removed = min(c.Restore.Expiry.Removed, o.Watermark)
	}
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

// earliest returns the time before which a record is too late.
func (o *temporalOp) earliest() int64 { return max(o.removed, o.table.earliest(o.Watermark)) }

// Snapshot implements stage.Operator. Without an expiry, a restore takes the watermark for it.
func (o *temporalOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.Keyed.Snapshot(b)
	if earliest := o.earliest(); part.Watermark != nil && earliest < o.Watermark {
		part.Expiry = &snapshot.Expiry{Closed: earliest, Removed: earliest}
	}
	return part, err
}

func (o *temporalOp) addRecord(rows *stage.Rows, i int) error {
	a, ts := rows.Val(i), rows.Times[i]
	switch {
	case ts == connector.NoTimestamp:
		return declare.NoTimestamp(0)
	case ts > o.Watermark:
		o.Schedule(entry.EventTime, ts)
		return o.records.Add(ts, 0, a)
	case ts < o.earliest() && !o.isRequest(a):
		return o.late[0].reject(a, ts, o.earliest())
	}
	return o.emit(a, ts)
}

func (o *temporalOp) isRequest(a erased.Ref) bool {
	return o.spec.isRequest != nil && o.spec.isRequest(a)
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
	if at, ok := o.table.nextRemoval(); ok {
		o.Schedule(entry.EventTime, at)
	}
}

// emit joins a record. No earlier record of its key may be waiting.
func (o *temporalOp) emit(a erased.Ref, ts int64) error {
	if o.isRequest(a) {
		return o.forget(a, ts)
	}
	it := o.table.validAt(ts)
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

// forget handles a request of stream.ForgetWhen. Later versions stay, so that the result does not depend on which
// input is read first.
func (o *temporalOp) forget(request erased.Ref, ts int64) error {
	o.versions.RemoveThrough(ts)
	if o.records.Len()+o.versions.Len() == 0 {
		o.ClearKey() // The timer for a removed version would keep the key.
	}
	if o.spec.outer[0] {
		return o.emitPair(request, erased.Ref{}, 0, ts, ts)
	}
	o.Context.Tally(health.ForgetRequest).Add(1, nil)
	return nil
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
// nor a record within the allowed lateness needs.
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
