package join

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/state"
)

// latestSpec is the declaration of a latest join. All subtasks share it.
type latestSpec struct {
	Function
	wait       lookupSpan
	isDeletion func(erased.Ref) bool
	// untimed is the share of the sources that use watermark.NoEventTime.
	untimed declare.Share
	// followsSecond is true if only the second stream has watermarks, which say nothing about the records.
	followsSecond bool
	// declareValue declares the state of the second stream.
	declareValue func(*state.Registry) operator.Value
}

// Latest implements stream.LatestJoin and stream.LeftLatestJoin. valueIn is operator.ValueIn for the records
// of the second stream.
func Latest(c *declare.Call, ttl time.Duration, f Function, valueIn func(*state.Registry, string, []state.Option) operator.Value) declare.Stream {
	f.declare(c)
	c.StoresValues = true
	c.LoadValuesFirst()
	c.TakeLoadFirst()
	if c.TakeFlag("LateTo") {
		c.Failf("LateTo does not apply to a latest join, for which no record is late")
	}
	s := &latestSpec{Function: f, untimed: c.Untimed(), isDeletion: takeDeletions(c)}
	s.followsSecond = s.untimed == declare.SomeSources && c.In[0].Untimed() == declare.AllSources
	life, options := newLookupSpan(c, "the time to live", ttl, time.Millisecond), f.types[1].Options()
	if life != lookupForever {
		options = append(slices.Clip(options), state.TTL(ttl))
	}
	s.declareValue = func(r *state.Registry) operator.Value { return valueIn(r, "latest", options) }
	if wait, ok := c.Take("WaitForValue"); ok {
		s.wait = newLookupSpan(c, "WaitForValue", wait.(time.Duration), 0)
	} else if !f.outer[0] {
		s.wait = life
	}
	c.Describe("time to live", life)
	c.Describe("wait", s.wait)
	s.addChecks(c)
	c.Keyed(f.out, func() operator.Stateful { return &latestOp{spec: s} })
	c.Factory.CloseSides("a latest join has no side outputs")
	c.Factory.SetEvolution(operator.Evolution{Migration: operator.MigrateRecords})
	return c.Add()
}

// addChecks checks the records that the operator stores.
func (s *latestSpec) addChecks(c *declare.Call) {
	if s.wait != 0 {
		c.CheckStorable(0, s.types[0].Type)
	}
	c.CheckStorable(1, s.types[1].Type)
	if s.isDeletion != nil {
		check := &c.Failures.Checks[1]
		check.Run = s.exceptDeletions(check.Run)
	}
}

func (s *latestSpec) exceptDeletions(check func(erased.Ref) error) func(erased.Ref) error {
	return func(v erased.Ref) error {
		if s.isDeletion(v) {
			return nil
		}
		return check(v)
	}
}
