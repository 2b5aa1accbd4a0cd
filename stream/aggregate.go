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

// AllowedLateness keeps each window of an Aggregate for d after its end. A record that is late by
// less than d makes its windows fire again immediately, with the updated result. The default is 0.
func AllowedLateness(d time.Duration) Option {
	return option(func(s *settings) { s.lateness = d })
}

// LateTo sends the records that are too late for all their windows to a side output instead of
// dropping them; read it with SideOutput. The metric of late records still counts them.
func LateTo[In any](tag Tag[In]) Option {
	return option(func(s *settings) {
		s.lateTag, s.lateType, s.lateSide = tag.name, reflect.TypeFor[In](), operator.NewSide[In]
	})
}

// MigrateAccumulator lets an Aggregate restore accumulators that were stored with another type or
// by another aggregator. convert turns a stored accumulator into one of the current type. The rules
// of state.Migrate apply.
func MigrateAccumulator[Old, New any](convert func(Old) (New, error)) Option {
	return option(func(s *settings) { s.migrations = append(s.migrations, state.Migrate(convert)) })
}

// Aggregate computes an aggregate per key and event-time window. The id identifies the windows in
// snapshots.
//
// A window fires when the watermark reaches its last millisecond. The operator then calls emit with
// the key, the window and the result, and emits the returned record with that millisecond as its
// event time. A window without records emits nothing. A record that is too late for all its windows
// is dropped and counted; see AllowedLateness and LateTo. A record without an event time fails the
// job.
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
	set.declareLate(j, f, reflect.TypeFor[In]())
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
