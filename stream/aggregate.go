package stream

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/entry"
	"github.com/weirstream/weir/internal/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/pane"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// AllowedLateness keeps windows for d after their end: a record that comes
// late, but within d, makes its windows fire again at once, with the updated
// result. Default 0.
func AllowedLateness(d time.Duration) Option {
	return option(func(s *settings) { s.lateness = d })
}

// LateTo sends records that come too late for all their windows to a side
// output (see SideOutput) instead of dropping them. They are counted anyway.
func LateTo[In any](tag Tag[In]) Option {
	return option(func(s *settings) {
		s.lateTag, s.lateType, s.lateSide = tag.name, reflect.TypeFor[In](), operator.NewSide[In]
	})
}

// MigrateAccumulator lets an Aggregate restore windows whose accumulators were
// stored as another type, or by another aggregate: convert makes an accumulator
// of the present type. It is as state.Migrate otherwise.
func MigrateAccumulator[Old, New any](convert func(Old) (New, error)) Option {
	return option(func(s *settings) { s.migrations = append(s.migrations, state.Migrate(convert)) })
}

// Aggregate computes an aggregate per key and event-time window. A window
// fires when the watermark has passed its last millisecond, and emits what
// emit makes of key, window and result, with the time of that millisecond; a
// window without records emits nothing.
func Aggregate[K comparable, In, Acc, Mid, Out any](s Keyed[K, In], id string, w window.Assigner,
	a agg.Aggregator[In, Acc, Mid], emit func(key K, w window.Span, result Mid) Out, opts ...Option) Stream[Out] {
	n := &graph.Node{
		ID: id, Kind: "aggregate", Role: graph.Operator, Stateful: true, Keyed: true, Inputs: keyedEdges(s),
		EventTime: graph.UsesEventTime,
	}
	set := applyOptions(s.stream.job, n, opts)
	n.Options = map[string]string{"window": w.String(), "aggregate": a.Kind(), "allowed lateness": set.lateness.String()}
	spec := &aggregateSpec[K, In, Acc, Mid, Out]{
		windows: w, agg: a, emit: emit, lateness: set.lateness, lateTag: set.lateTag, migrations: set.migrations,
	}
	j := s.stream.job
	if emit == nil {
		j.failf(n.Site, "operator %q: emit is nil", n.ID)
	}
	states, err := spec.declare()
	if err != nil {
		j.failf(n.Site, "operator %q: %w", n.ID, err)
	}
	f := operator.NewKeyedFactory(states, func(sides operator.Sides) operator.KeyedOperator[K] {
		return &aggregateOp[K, In, Acc, Mid, Out]{Outputs: operator.NewOutputs[Out](sides), spec: spec}
	})
	f.AcceptSide = spec.acceptSide
	if set.lateTag != "" {
		if set.lateType != reflect.TypeFor[In]() {
			j.failf(n.Site, "operator %q: the tag for late records has the type %v, but the records have the type %v", n.ID, set.lateType, reflect.TypeFor[In]())
		} else if err := f.DeclareSide(set.lateTag, set.lateSide); err != nil {
			j.failf(n.Site, "operator %q: %w", n.ID, err)
		}
	}
	n.Body = f
	return from[Out](j, j.add(n))
}

// aggregateSpec is the declaration of an Aggregate. All subtasks share it.
type aggregateSpec[K comparable, In, Acc, Mid, Out any] struct {
	windows  window.Assigner
	agg      agg.Aggregator[In, Acc, Mid]
	emit     func(K, window.Span, Mid) Out
	lateness time.Duration
	lateTag  string
	// migrations are options of state.Migrate.
	migrations []state.Option
}

// declare validates the aggregate and returns its states.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) declare() (operator.States, error) {
	if err := agg.Err(s.agg); err != nil {
		return operator.States{}, err
	}
	if err := state.CheckMigrations[Acc](s.migrations...); err != nil {
		return operator.States{}, err
	}
	_, states, err := s.newPanes()
	return states, err
}

// newPanes returns the store of window slices, and the states of an operator that uses it.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) newPanes() (*pane.Store[Acc], operator.States, error) {
	p, err := pane.New(pane.Config[Acc]{
		Name: "windows", Windows: s.windows, Lateness: s.lateness,
		Kind: s.agg.Kind(), Init: s.agg.Init, Merge: s.agg.Merge,
		Convert: func(stored codec.Format, same bool) (int, entry.Conversion, error) {
			return state.Accumulator(stored, same, s.agg.Init, s.migrations...)
		},
	})
	if err != nil {
		return nil, operator.States{}, err
	}
	return p, operator.FieldStates([]*entry.Field{p.Field()}, entry.EventTime), nil
}

// acceptSide refuses tags to which nothing would ever be emitted.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) acceptSide(tag string) error {
	switch {
	case s.lateTag == "":
		return fmt.Errorf("nothing is emitted to tag %q: the option LateTo is missing", tag)
	case tag != s.lateTag:
		return fmt.Errorf("nothing is emitted to tag %q: the tag for late records is %q", tag, s.lateTag)
	}
	return nil
}
