package windows

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/window"
)

// spec is the declaration of a window operator. All subtasks share it.
type spec struct {
	general.Config
	call *declare.Call
	// lateTags holds the side output for the late records of each input, or "".
	lateTags [2]string
	// untimed is the share of the sources upstream that take no part in event time.
	untimed declare.Share

	// These fields are nil without stream.ProcessWindow, stream.LatestBy and stream.Retract, respectively.
	construct  constructor
	latest     *Latest
	retraction *Retraction
	// lastRecords has the type of each input if custom windows have stream.EmitEmptyWindows.
	lastRecords []declare.Storable
}

// newSpec checks the windows and their options, and describes them in the node.
func newSpec(c *declare.Call, w windowkind.Assigner) *spec {
	s := &spec{Config: general.Config{Windows: w, Lateness: c.TakeLateness()}, call: c, untimed: c.Untimed()}
	c.Describe("window", w)
	trigger, triggered := c.Take("Trigger")
	s.SkipUnchanged = c.TakeFlag("SkipUnchanged")
	c.Check(w.Err())
	s.takeEmptyWindows()
	if w.Err() != nil {
		return s
	}
	if triggered {
		t, _ := trigger.(window.Trigger)
		c.Check(s.SetTrigger(t))
	}
	if c.Valid() {
		c.Check(s.Check())
	}
	if s.Trigger != nil {
		c.Describe("trigger", s.Trigger.Kind())
	}
	if s.SkipUnchanged {
		c.Describe("skips unchanged", true)
	}
	c.Windows = &graph.Windows{
		Assigner: w, Lateness: s.Lateness, Triggered: s.Trigger != nil, FiresAlone: s.FiresAlone(), Refires: s.Refires(),
	}
	kind := w.Spec()
	if kind.EventTime() {
		c.EventTime, c.KeepsWindowsClosed = graph.UsesEventTime, c.TakeFlag("KeepWindowsClosed")
		c.Describe("allowed lateness", s.Lateness)
		c.Failures.CheckTime = func(_ int, millis int64) error { return withTimeRemedy(w.Check(millis)) }
	}
	if kind.EventTime() && kind.Kind == windowkind.Session {
		// A record at the end of a session still joins it, so the session is complete a millisecond after its last one.
		// Delaying event time as a whole also covers triggers, the lateness and the windows downstream, and leaves the
		// meaning of stored timers and watermarks as it is.
		c.InputDelay = 1
	}
	if c.Valid() && s.FiresEarlyInEventTime() {
		c.EventTime = graph.UsesEventTime
		if c.Failures.CheckTime == nil {
			err := withTimeRemedy(window.ErrNoTimestamp)
			c.Failures.CheckTime = operator.RequireTime(err, err)
		}
	}
	c.Check(checkFunction(kind, c.In))
	return s
}

// checkFunction returns an error if the windows have a function that cannot take the records of an input.
func checkFunction(kind windowkind.Spec, inputs []declare.Input) error {
	for _, in := range inputs {
		if kind.GapOf != nil && kind.Records != in.Records.Reflect {
			return fmt.Errorf("the gap function of SessionBy takes a %v, but the records have the type %v", kind.Records, in.Records)
		}
		if kind.Function == nil {
			continue
		}
		if err := kind.Function.CheckRecords(in.Records.Reflect); err != nil {
			return err
		}
	}
	return nil
}

// takeEmptyWindows applies stream.EmitEmptyWindows.
func (s *spec) takeEmptyWindows() {
	c := s.call
	switch d, ok := c.Take("EmitEmptyWindows"); {
	case !ok:
	case c.Kind == "window-join":
		c.Failf("EmitEmptyWindows does not apply to WindowJoin, because an empty window has no pairs; use CoGroup")
	case c.Valid():
		c.Check(s.SetEmptyFor(d.(time.Duration)))
		c.Describe("empty windows", d)
	}
}

// addGeneral adds a generalOp to the job.
func (s *spec) addGeneral(out *erased.Type, bind binder) declare.Stream {
	return s.add(out, func() operator.Stateful { return &generalOp{base: base{spec: s}, bind: bind} })
}

// add declares the states and the side outputs for late records, and adds the node to the job.
func (s *spec) add(out *erased.Type, newOperator func() operator.Stateful) declare.Stream {
	c := s.call
	s.takeRetraction(out)
	c.Keyed(out, newOperator)
	c.ForgetOnRequest()
	if !c.Factory.DeclaresState(general.EmptiesState) { // No result lacks a record without it, so a job may drop the option.
		c.Retired = append(c.Retired, general.EmptiesState)
		if c.Valid() && s.Windows.Spec().Kind == windowkind.Custom {
			c.Retired = append(c.Retired, general.LastTimesState, lastRecordStates[0], lastRecordStates[1])
		}
	}
	if s.construct == nil {
		s.lateTags = c.DeclareLate()
	} else { // The function can emit to any further tag.
		s.lateTags[0] = c.DeclareSide("LateTo", "records", c.In[0].Records.Reflect)
	}
	if c.Valid() {
		c.Windows.SelectsResults = s.construct != nil
	}
	if c.Valid() && s.lateTags != [2]string{} && !s.Windows.Spec().EventTime() {
		c.Failf("a side output for late records needs event-time windows; no record is late for %v", s.Windows)
	}
	if c.Valid() {
		c.Factory.SetEvolution(s.evolution())
	}
	return c.Add()
}

func (s *spec) evolution() operator.Evolution {
	e := operator.Evolution{Migration: operator.MigrateRecords, RecordStates: []string{latestState, emittedState}}
	e.RecordStates = append(e.RecordStates, lastRecordStates[:]...)
	if s.Convert != nil {
		e.Migration = operator.MigrateAccumulator
	}
	switch kind := s.Windows.Spec(); {
	case kind.Kind == windowkind.Global:
		e.Complete = "there is no event time from which all results are complete, because the global window keeps its contents until a trigger purges them"
	case !kind.EventTime():
		e.Complete = "results are complete for the windows that begin after the restore"
	case kind.Kind == windowkind.Session: // A stored session can be extended indefinitely.
		e.CompleteFrom, e.Complete = operator.BoundedEvolution(kind.Gap).CompleteFrom, "results are complete for the sessions that begin at or after the event time %s"
	case kind.Kind == windowkind.Custom: // The ends of the stored windows are unknown here.
		e.CompleteFrom, e.Complete = operator.BoundedEvolution(0).CompleteFrom, "results are complete for the windows that begin at or after the event time %s"
	default:
		e.CompleteFrom = func(latest int64) int64 {
			from := operator.Shift(latest, 1)
			for w := range s.Windows.Windows(latest) {
				from = w.End
			}
			return from
		}
	}
	return e
}
