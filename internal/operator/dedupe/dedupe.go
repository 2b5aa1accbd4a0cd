// Package dedupe holds the operator of stream.Dedupe.
//
// # Tests
//
// The first command runs the tests beside the operator. The second compares it with a model, and has stored snapshots
// and build errors; other operators share that suite. The third checks that its state stays bounded. The fourth has
// downtime and backlogs.
//
//	go test ./internal/operator/dedupe/...
//	go test -tags long ./internal/tests/operators
//	go test -tags long ./internal/tests/age -run Dedupe
//	go test -tags long ./internal/tests/eventtime
package dedupe

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// spec is the declaration of the operator. All subtasks share it.
type spec struct {
	ttl       time.Duration
	eventTime bool
	lateTag   string
	// lateness is the value of stream.AllowedLateness in milliseconds.
	lateness int64
}

// Add implements stream.Dedupe.
func Add(c *declare.Call, ttl time.Duration) declare.Stream {
	s, lateness := &spec{ttl: ttl.Truncate(time.Millisecond), eventTime: c.TakeFlag("DedupeInEventTime")}, c.TakeLateness()
	c.Describe("time to live", s.ttl)
	if ttl < time.Millisecond {
		c.Failf("a time to live of %v is too short; give at least a millisecond", ttl)
	}
	s.lateness = c.LatenessMillis(lateness)
	if lateness > 0 && !s.eventTime {
		c.Failf("no record is late on the wall clock; add DedupeInEventTime or remove AllowedLateness")
	}
	c.Describe("clock", "processing time")
	if s.eventTime {
		c.Describe("clock", "event time")
		c.EventTime, c.Failures.CheckTime = graph.UsesEventTime, operator.RequireTime(errNoTime)
	}
	c.ResultsHaveKeys = true
	c.UsesReadUntil = !s.eventTime
	c.Keyed(c.In[0].Records, s.newOperator)
	c.ForgetOnRequest()
	c.Factory.PassesRequests = true
	s.lateTag = c.DeclareLate()[0]
	if s.lateTag != "" && !s.eventTime {
		c.Failf("no record is late on the wall clock; add DedupeInEventTime or remove LateTo")
	}
	c.Factory.SetEvolution(s.evolution())
	return c.Add()
}

func (s *spec) newOperator() operator.Stateful {
	if s.eventTime {
		return &eventTimeOp{spec: s}
	}
	return &wallClockOp{ttl: s.ttl}
}

func (s *spec) evolution() operator.Evolution {
	if !s.eventTime {
		return operator.Evolution{Migration: operator.MigrateRecords, Complete: fmt.Sprintf("duplicates can pass for %v after the restore", s.ttl)}
	}
	return operator.BoundedEvolution(s.ttl.Milliseconds())
}

// changedFrom is an entry.DetailRule.
func (s *spec) changedFrom(detail string) ([]change.Note, error) {
	stored, err := time.ParseDuration(strings.TrimPrefix(detail, "ttl "))
	switch {
	case err != nil:
		return nil, operator.ErrOtherOperator
	case stored < s.ttl:
		return []change.Note{change.Incomplete.Notef("the time to live grows from %v to %v, so duplicates of forgotten records can pass", stored, s.ttl)}, nil
	}
	return []change.Note{change.Info.Notef("the time to live shrinks from %v to %v", stored, s.ttl)}, nil
}

// eventTimeOp is the operator of Dedupe in event time. Its Watermark, which snapshots store, is that of its input less
// the allowed lateness. It never decreases, so a raised lateness admits no duplicate of a forgotten key.
type eventTimeOp struct {
	operator.Keyed
	spec       *spec
	filter     *filter
	duplicates *stage.Tally
	late       operator.Late
}

func (o *eventTimeOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.filter = o.spec.newFilter(r)
	o.In[0].Receive = o.receive
	o.OnTimer = o.onTimer
	// A record after the watermark need not wait for overdue timers: it is too far from the times
	// that they remove.
	o.Windowed = true
	return operator.RegistryStates(r), nil
}

func (o *eventTimeOp) Open(c *stage.Context) error {
	err := o.Keyed.Open(c)
	o.duplicates = c.Tally(health.Duplicate).Exported()
	o.late = o.NewLate(o.spec.lateTag, "the watermark, less the allowed lateness, had reached %s, so the original of "+
		"a duplicate was forgotten", "stream.AllowedLateness, or stream.LateTo")
	if _, changed := o.ChangedDetail("passed"); err != nil || !changed {
		return err
	}
	return o.EachKey(func(erased.Ref) error { // The time to live has changed.
		for at, ok := o.NextTimer(entry.EventTime); ok; at, ok = o.NextTimer(entry.EventTime) {
			o.Cursor.Timers.Delete(entry.EventTime, at)
		}
		return o.filter.reindex(o.Watermark)
	})
}

// Announce implements stage.Interruptible.
func (o *eventTimeOp) Announce(wm int64) { o.Keyed.Announce(o.spec.lessLateness(wm)) }

// Advance implements stage.Operator.
func (o *eventTimeOp) Advance(wm int64, budget int) (more bool, err error) {
	return o.Keyed.Advance(o.spec.lessLateness(wm), budget)
}

func (s *spec) lessLateness(wm int64) int64 {
	if wm == math.MaxInt64 {
		return wm
	}
	return operator.Shift(wm, -s.lateness)
}

func (o *eventTimeOp) receive(b *stage.Rows) error {
	if err := o.BeginBatch(b, b.Times); err != nil {
		return err
	}
	var duplicates int64
	for i, ts := range b.Times {
		o.Tick(i)
		o.Seek(i)
		var first bool
		var err error
		switch {
		case ts == connector.NoTimestamp:
			err = errNoTime
		case o.filter.isForgotten(ts, o.Watermark):
			o.late.Add(b.Val(i), ts, o.Watermark)
			continue
		default:
			first, err = o.filter.firstAt(ts)
		}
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

var errNoTime = fmt.Errorf("%w %s", window.ErrNoTimestamp, operator.NoTimestampRemedy)

func (o *eventTimeOp) onTimer(_ erased.Ref, _ entry.Domain, at int64) error {
	if err := o.filter.forget(at); err != nil {
		return o.FailKey(err)
	}
	return nil
}
