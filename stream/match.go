package stream

import (
	"fmt"
	"reflect"
	"strconv"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/cep"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
)

// Match detects a pattern in the records of each key, and emits the result of emit for each match.
// The id identifies the partial matches in snapshots.
//
// Records wait for the watermark and are then matched in event-time order, and those with equal
// times in order of arrival. A record at or before the watermark is late: it is dropped and counted,
// or goes to LateTo. A record without an event time fails the job.
//
// A result has the event time at which its match became certain. That is the time of the last
// record of the match, unless the pattern ends with a negated step or a skip strategy makes the match
// wait.
//
// The operator stores the records that wait for the watermark and those that a partial match has
// captured; see RecordCodec and MigrateRecords. Without Pattern.Within, a partial match can stay in
// state indefinitely. See also TimedOutTo and MaxPartialMatches.
//
// A restore is refused if the pattern has changed in anything but its conditions. Changed conditions
// apply to the records that have not been matched yet.
func Match[K comparable, T, Out any](s Keyed[K, T], id string, p pattern.Pattern[T],
	emit func(key K, m pattern.Match[T]) Out, opts ...Option) Stream[Out] {
	j, n := s.stream.job, &graph.Node{
		ID: id, Kind: "match", Role: graph.Operator, Stateful: true, Keyed: true, Inputs: keyedEdges(s),
		EventTime: graph.UsesEventTime, Failures: graph.Failures{CheckTime: requireTime(errMatchNeedsTime)},
	}
	set := applyWithLateOutput(j, n, opts)
	spec := newMatchSpec(j, set, cep.Builder(p), reflect.TypeFor[T]())
	if emit == nil {
		j.failf(n.Site, "operator %q: emit is nil", n.ID)
	}
	checkStorable[T](set, 0)
	// Every record meets the first condition, but only after the partial matches may have captured it.
	addCheck(n, 0, func(v *T) error { spec.program.Steps[0].Is.(func(T) bool)(*v); return nil })
	new(matchHost[T]).declare(spec.registry, new(entry.Cursor), spec)
	f := operator.NewKeyedFactory(operator.RegistryStates(spec.registry), func(sides operator.Sides) operator.KeyedOperator[K] {
		return &matchOp[K, T, Out]{Outputs: operator.NewOutputs[Out](sides), spec: spec, emit: emit}
	})
	spec.finish(j, set, f, reflect.TypeFor[T](), reflect.TypeFor[pattern.Match[T]]())
	return from[Out](j, j.add(n))
}

// TimedOutTo is an option of Match. It sends each partial match that reaches the limit of
// Pattern.Within to a side output, with the time of that limit as its event time; read it with
// SideOutput. By default such partial matches are discarded.
func TimedOutTo[T any](tag Tag[pattern.Match[T]]) Option {
	return specificOption{name: "TimedOutTo", owners: "Match", value: matchTimeouts{
		tag.name, reflect.TypeFor[pattern.Match[T]](), operator.NewSide[pattern.Match[T]],
	}}
}

// matchTimeouts is the value of TimedOutTo.
type matchTimeouts struct {
	tag     string
	records reflect.Type
	side    func() operator.Side
}

// MaxPartialMatches is an option of Match. It sets how many partial matches one key may have,
// including the complete matches that wait because of a skip strategy. Beyond n the job fails. The
// default is 10,000, and n must be positive. The work per record grows with the number of the key's
// partial matches.
func MaxPartialMatches(n int) Option {
	return specificOption{name: "MaxPartialMatches", owners: "Match", value: n}
}

const defaultMaxPartialMatches = 10_000

// matchSpec is the declaration of a Match. All subtasks share it.
type matchSpec struct {
	// program is nil if the pattern is invalid. pattern is its description.
	program *cep.Program
	pattern string
	limit   int
	lateTag string
	// timeouts is zero without the option TimedOutTo.
	timeouts matchTimeouts
	// records holds the options of the state of records.
	records  []state.Option
	registry *state.Registry
}

// newMatchSpec checks the pattern and takes the options. Mistakes are recorded in the job.
func newMatchSpec(j *Job, set *settings, p cep.Builder, records reflect.Type) *matchSpec {
	n := set.Node
	program, errs := cep.Compile(p)
	for _, err := range errs {
		j.failf(n.Site, "operator %q: invalid pattern: %w", n.ID, err)
	}
	s := &matchSpec{
		program: program, pattern: p.String(), limit: defaultMaxPartialMatches, lateTag: set.lateTag,
		records: set.recordOptions(records), registry: state.NewRegistry(n.ID),
	}
	if v, ok := set.take("MaxPartialMatches"); ok {
		if s.limit = v.(int); s.limit <= 0 {
			j.failf(n.Site, "operator %q: MaxPartialMatches(%d): the limit must be positive", n.ID, s.limit)
		}
	}
	if v, ok := set.take("TimedOutTo"); ok {
		s.timeouts = v.(matchTimeouts)
	}
	n.Options = map[string]string{"pattern": s.pattern, "max partial matches": strconv.Itoa(s.limit)}
	return s
}

// finish checks the declared states, declares the side outputs and completes the node.
func (s *matchSpec) finish(j *Job, set *settings, f *operator.Factory, records, matches reflect.Type) {
	n := set.Node
	if err := s.registry.Err(); err != nil {
		j.failf(n.Site, "%w", err)
	}
	n.Body, f.AcceptSide = f, s.acceptSide
	set.declareLate(j, f, records)
	switch t := s.timeouts; {
	case t.side == nil:
	case t.records != matches:
		j.failf(n.Site, "operator %q: the tag of TimedOutTo has the type %v, but the matches have the type %v", n.ID, t.records, matches)
	case s.program != nil && s.program.Within == 0:
		j.failf(n.Site, "operator %q: TimedOutTo is given, but no partial match times out; add Within to the pattern", n.ID)
	default:
		if err := f.DeclareSide(t.tag, t.side); err != nil {
			j.failf(n.Site, "operator %q: TimedOutTo: %w", n.ID, err)
		}
	}
}

// acceptSide refuses tags to which nothing would ever be emitted.
func (s *matchSpec) acceptSide(tag string) error {
	if tag != s.lateTag && tag != s.timeouts.tag {
		return fmt.Errorf("nothing is emitted to tag %q: pass the tag to LateTo or TimedOutTo", tag)
	}
	return nil
}
