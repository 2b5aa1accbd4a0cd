package stream

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Trigger sets when the windows of an operator fire, instead of at their end. It applies to all
// windows except count windows. Each window then has its own contents, so a record costs work and
// state in each sliding or cumulative window that covers it. If a window is removed, or the input
// ends, with records that are in none of the window's results, the job logs them as skipped and
// counts them in recordsNeverFired.
func Trigger(t window.Trigger) Option {
	return specificOption{name: "Trigger", owners: "window operators", value: t}
}

// windowSpec is the declaration of a window operator. All subtasks share it.
type windowSpec struct {
	windowing.Config
	job *Job
	set *settings
	// valid is false if the declaration has an error, which the job has recorded.
	valid bool
	// lateTags holds the side output for the late records of each input, or "".
	lateTags [2]string
	// untimed is the share of the sources upstream that take no part in event time.
	untimed sourceShare
	// registry holds the states that were declared when the job was built.
	registry *state.Registry
}

// declareWindows creates the node of a window operator and checks its windows and options. records
// holds the record type of each input.
func declareWindows(j *Job, id, kind string, inputs []graph.Edge, w window.Assigner, opts []Option, records ...reflect.Type) *windowSpec {
	n := &graph.Node{ID: id, Kind: kind, Role: graph.Operator, Stateful: true, Keyed: true, Inputs: inputs}
	set := applyOptions(j, n, opts)
	s := &windowSpec{Config: windowing.Config{Windows: w, Lateness: set.lateness}, job: j, set: set, valid: true}
	s.lateTags[0], s.untimed = set.lateTag, untimedSources(inputs)
	n.Options = map[string]string{"window": w.String()}
	trigger, triggered := set.take("Trigger")
	if s.check(w.Err()); !s.valid {
		return s
	}
	if triggered {
		t, _ := trigger.(window.Trigger)
		s.check(s.SetTrigger(t))
	}
	if s.valid {
		s.check(s.Check())
	}
	if s.Trigger != nil {
		n.Options["trigger"] = s.Trigger.Kind()
	}
	n.Windows = &graph.Windows{Assigner: w, Lateness: set.lateness, Triggered: s.Trigger != nil}
	spec := w.Spec()
	if spec.EventTime() {
		_, n.KeepsWindowsClosed = set.take("KeepWindowsClosed")
		n.EventTime, n.Options["allowed lateness"] = graph.UsesEventTime, set.lateness.String()
		n.Failures.CheckTime = func(_ int, millis int64) error { return withWindowTimeRemedy(w.Check(millis)) }
	}
	if s.valid && s.FiresEarlyInEventTime() {
		if n.EventTime = graph.UsesEventTime; n.Failures.CheckTime == nil {
			err := withWindowTimeRemedy(window.ErrNoTimestamp)
			n.Failures.CheckTime = requireTime(err, err)
		}
	}
	for _, t := range records {
		if spec.GapOf != nil && spec.Records != t {
			s.check(fmt.Errorf("the gap function of SessionBy takes a %v, but the records have the type %v", spec.Records, t))
			break
		}
	}
	return s
}

// check records an error of the declaration, unless it is nil.
func (s *windowSpec) check(err error) {
	if err != nil {
		s.valid = false
		s.job.failf(s.set.Site, "operator %q: %w", s.set.Node.ID, err)
	}
}

// require records that the function with a name is nil, unless ok is true.
func (s *windowSpec) require(ok bool, name string) {
	if !ok {
		s.check(fmt.Errorf("%s is nil", name))
	}
}

// usesPanes reports whether an aggregate of these windows runs on the slices of package pane.
func (s *windowSpec) usesPanes() bool {
	return s.valid && s.Trigger == nil && s.Windows.Spec().Kind == windowkind.Periodic && s.Windows.Spec().EventTime()
}

// holdRecords declares that the windows hold all their records. runs is the type that locates
// them.
func (s *windowSpec) holdRecords(runs reflect.Type) {
	s.Kind, s.Accumulator = "records", runs
	if len(s.set.migrations) > 0 {
		s.check(fmt.Errorf("MigrateAccumulator is an option of Aggregate; this %s stores records, so use MigrateRecords", s.set.Kind))
	}
}

// windowBinder creates the typed part of a window operator in one subtask and declares its states.
// When the job is built, it runs once with a host that is never opened.
type windowBinder func(h *windowHost, r *state.Registry)

// newHost returns the part of a subtask that does not depend on the type of the key. r must be
// bound to cur.
func (s *windowSpec) newHost(op any, r *state.Registry, cur *entry.Cursor, sides operator.Sides, bind windowBinder) (*windowHost, error) {
	engine, err := windowing.New(&s.Config, r, cur)
	if err != nil {
		return nil, err
	}
	h := &windowHost{spec: s, engine: engine, sides: sides, op: op}
	h.end = windowEnd{eventTime: s.Windows.Spec().EventTime(), untimed: s.untimed}
	bind(h, r)
	h.states = operator.FieldStates(append([]*entry.Field{engine.Field()}, r.Fields()...), engine.Domains()...)
	return h, nil
}

// states checks the states of the operator and returns them.
func (s *windowSpec) states(bind windowBinder) operator.States {
	if !s.valid {
		return operator.States{}
	}
	s.registry = state.NewRegistry(s.set.Node.ID)
	h, err := s.newHost(nil, s.registry, new(entry.Cursor), nil, bind)
	if s.check(err); err != nil {
		return operator.States{}
	}
	if err := s.registry.Err(); err != nil { // The registry names the operator itself.
		s.job.failf(s.set.Site, "%w", err)
	}
	return h.states
}

// add declares the side outputs for late records and adds the node to the job. records holds the
// record type of each input.
func (s *windowSpec) add(f *operator.Factory, records ...reflect.Type) *graph.Node {
	if len(records) == 2 {
		s.lateTags = s.set.declareLateInputs(s.job, f, records[0], records[1])
	} else {
		f.AcceptSide = s.acceptSide
		s.set.declareLate(s.job, f, records[0])
	}
	if s.valid && s.lateTags != [2]string{} && !s.Windows.Spec().EventTime() {
		s.check(fmt.Errorf("a side output for late records needs event-time windows; no record is late for %v", s.Windows))
	}
	if s.valid {
		f.SetEvolution(s.evolution())
	}
	s.set.Body = f
	return s.job.add(s.set.Node)
}

// acceptSide refuses tags to which nothing would ever be emitted.
func (s *windowSpec) acceptSide(tag string) error {
	switch late := s.lateTags[0]; {
	case late == "":
		return fmt.Errorf("nothing is emitted to tag %q: the option LateTo is missing", tag)
	case tag != late:
		return fmt.Errorf("nothing is emitted to tag %q: the tag for late records is %q", tag, late)
	}
	return nil
}
