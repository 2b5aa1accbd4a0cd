package patterns

import (
	"reflect"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/pattern"
)

const defaultMaxPartialMatches = 1_000_000

// spec is the declaration of the operator. All subtasks share it.
type spec struct {
	// program is nil if the pattern is invalid. pattern is its description, and template is what a stored one must fit.
	program           *matcher.Program
	pattern, template string
	limit             int
	// A tag is empty without its option.
	lateTag, timeoutTag, shedTag string

	stored     declare.Storable
	newRecords func(*recordContext) records
	// plain is true if the records have the default codec and satisfy isPlain, which sets times.
	plain bool
	times []erased.Field
}

// Add implements stream.Match.
//
//go:noinline
func Add[K comparable, T, Out any](c *declare.Call, p pattern.Pattern[T], emit func(K, pattern.Match[T]) Out) declare.Stream {
	s := &spec{stored: c.Store(declare.StorableOf[T]())}
	s.newRecords = func(o *recordContext) records {
		out := stage.OutOf[Out](o.Main)
		r := &typedRecords[T]{op: o}
		r.emit = func(at int64) { out.Emit(emit(*erased.As[K](o.LoadKey()), r.match), at) }
		return r
	}
	c.Require(emit != nil, "emit")
	c.CheckStorable(0, s.stored.Type)
	c.AddCheck(0, func(v erased.Ref) error {
		record := erased.As[T](v)
		// Every record meets the first condition, but only after the partial matches may have captured it.
		s.program.Steps[0].Is.(func(T) bool)(*record)
		// A comparison of two records that fails does not tell which of them is bad.
		if compare, ok := s.program.Compare.(func(a, b T) int); ok {
			compare(*record, *record)
		}
		return nil
	})
	return s.add(c, matcher.Builder(p), erased.Of[Out](), reflect.TypeFor[pattern.Match[T]]())
}

// add checks the pattern, takes the options and adds the operator to the job.
func (s *spec) add(c *declare.Call, p matcher.Builder, out *erased.Type, matches reflect.Type) declare.Stream {
	c.EventTime, c.Failures.CheckTime = graph.UsesEventTime, operator.RequireTime(errNoTime)
	program, errs := matcher.Compile(p)
	for _, err := range errs {
		c.Failf("invalid pattern: %w", err)
	}
	if program != nil {
		report(c, program)
		s.template = p.Template()
	}
	s.program = program
	s.pattern = p.String()
	s.limit = defaultMaxPartialMatches
	if v, ok := c.Take("MaxPartialMatches"); ok {
		s.limit = v.(int)
		if s.limit <= 0 {
			c.Failf("MaxPartialMatches(%d): the limit must be positive", s.limit)
		}
	}
	s.plain = !c.HasRecordCodec(s.stored.Reflect) && isPlain(s.stored.Reflect, nil, &s.times)
	c.Describe("pattern", s.pattern)
	c.Describe("max partial matches", s.limit)
	c.Keyed(out, func() operator.Stateful { return &matchOp{spec: s} })
	c.ForgetOnRequest()
	s.lateTag = c.DeclareSide("LateTo", "records", s.stored.Reflect)
	s.timeoutTag, s.shedTag = c.DeclareSide("TimedOutTo", "matches", matches), c.DeclareSide("ShedTo", "matches", matches)
	if s.timeoutTag != "" && program != nil && program.ShortestLimit == 0 {
		c.Failf("TimedOutTo is given, but no partial match times out; " +
			"add Within to the pattern, or StepWithin to a step")
	}
	c.Factory.CloseSides("pass the tag to LateTo, TimedOutTo or ShedTo")
	c.Factory.SetEvolution(s.evolution())
	c.Factory.Reads = nil // Partial matches mean nothing outside the operator.
	return c.Add()
}

// report records what a valid pattern does not do as it is written.
func report(c *declare.Call, p *matcher.Program) {
	for _, warning := range p.Warnings {
		c.Warnf("%s", warning)
	}
	if c.Intended {
		return
	}
	for _, mistake := range p.Mistakes {
		c.Failf("%s. To run the pattern as it is, pass stream.Intended()", mistake)
	}
}

const errPatternChanged entry.Refusal = "the pattern has changed in more than its conditions and time limits; " +
	change.Rebuild

func (s *spec) evolution() operator.Evolution {
	if s.program != nil && s.program.Within > 0 {
		return operator.BoundedEvolution(s.program.Within)
	}
	e := operator.BoundedEvolution(0)
	e.Complete = "results are complete for the matches that begin at or after the event time %s"
	return e
}

// changedFrom is an entry.DetailRule. Partial matches refer to steps by position, but they do not store
// their deadlines.
func (s *spec) changedFrom(detail string) ([]change.Note, error) {
	storedSteps, storedLimit := matcher.CutWithin(detail)
	steps, limit := matcher.CutWithin(s.pattern)
	template, _ := matcher.CutWithin(s.template)
	if !matcher.Fits(matcher.WithoutStepLimits(storedSteps), matcher.WithoutStepLimits(template)) {
		return nil, errPatternChanged
	}
	var notes []change.Note
	if limit != storedLimit {
		notes = append(notes, change.Incomplete.Notef("Within changes from %s to %s", storedLimit, limit))
	}
	if !matcher.Fits(storedSteps, template) {
		notes = append(notes, change.Incomplete.Notef("StepWithin changes from %s to %s", storedSteps, steps))
	}
	return notes, nil
}
