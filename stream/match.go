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
// state indefinitely. See also TimedOutTo, ShedTo and MaxPartialMatches.
//
// A restore is refused if the pattern has changed in anything but its conditions and Within. Changed
// conditions apply to the records that have not been matched yet, and Within to the stored partial matches.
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
	f.Reads = nil // Partial matches mean nothing outside the operator.
	spec.finish(j, set, f, reflect.TypeFor[T](), reflect.TypeFor[pattern.Match[T]]())
	return from[Out](j, j.add(n))
}

// TimedOutTo is an option of Match. It sends each partial match that reaches the limit of
// Pattern.Within to a side output, with the time of that limit as its event time; read it with
// SideOutput. By default such partial matches are discarded.
func TimedOutTo[T any](tag Tag[pattern.Match[T]]) Option {
	return matchSideOption("TimedOutTo", tag)
}

// ShedTo is an option of Match. A key that exceeds MaxPartialMatches then does not fail the job. All its
// partial matches, and the complete matches that wait for them, are removed and sent to a side output,
// with the event time of the record that exceeded the limit; read it with SideOutput. Matching starts
// from scratch with the key's next record.
//
// The matches are sent in the order of their first records. A match is left out if all its records are
// in matches sent before it, so each captured record appears at least once. The metric matchesShed
// counts all removed matches, and their records are counted and logged as skipped, whether or not the
// side output is read.
func ShedTo[T any](tag Tag[pattern.Match[T]]) Option { return matchSideOption("ShedTo", tag) }

func matchSideOption[T any](name string, tag Tag[pattern.Match[T]]) Option {
	return specificOption{name: name, owners: "Match", value: matchSide{
		tag.name, reflect.TypeFor[pattern.Match[T]](), operator.NewSide[pattern.Match[T]],
	}}
}

// matchSide is the value of TimedOutTo and ShedTo.
type matchSide struct {
	tag     string
	records reflect.Type
	side    func() operator.Side
}

// MaxPartialMatches is an option of Match. It sets how many partial matches one key may have,
// including the complete matches that wait because of a skip strategy. Beyond n the job fails, unless
// ShedTo is given. The default is 1,000,000, and n must be positive.
func MaxPartialMatches(n int) Option {
	return specificOption{name: "MaxPartialMatches", owners: "Match", value: n}
}

const defaultMaxPartialMatches = 1_000_000

// matchSpec is the declaration of a Match. All subtasks share it.
type matchSpec struct {
	// program is nil if the pattern is invalid. pattern is its description.
	program *cep.Program
	pattern string
	limit   int
	lateTag string
	// timeouts and shed are zero without the options TimedOutTo and ShedTo.
	timeouts, shed matchSide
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
		s.timeouts = v.(matchSide)
	}
	if v, ok := set.take("ShedTo"); ok {
		s.shed = v.(matchSide)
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
	f.SetEvolution(s.evolution())
	n.Body, f.AcceptSide = f, s.acceptSide
	set.declareLate(j, f, records)
	s.timeouts.declare(j, n, f, "TimedOutTo", matches)
	s.shed.declare(j, n, f, "ShedTo", matches)
	if s.timeouts.records == matches && s.program != nil && s.program.Within == 0 {
		j.failf(n.Site, "operator %q: TimedOutTo is given, but no partial match times out; add Within to the pattern", n.ID)
	}
}

// declare declares the side output, if the option is given.
func (t matchSide) declare(j *Job, n *graph.Node, f *operator.Factory, option string, matches reflect.Type) {
	if t.side == nil {
		return
	}
	if t.records != matches {
		j.failf(n.Site, "operator %q: the tag of %s has the type %v, but the matches have the type %v", n.ID, option, t.records, matches)
	} else if err := f.DeclareSide(t.tag, t.side); err != nil {
		j.failf(n.Site, "operator %q: %s: %w", n.ID, option, err)
	}
}

// acceptSide refuses tags to which nothing would ever be emitted.
func (s *matchSpec) acceptSide(tag string) error {
	if tag != s.lateTag && tag != s.timeouts.tag && tag != s.shed.tag {
		return fmt.Errorf("nothing is emitted to tag %q: pass the tag to LateTo, TimedOutTo or ShedTo", tag)
	}
	return nil
}
