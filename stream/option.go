package stream

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
)

// Option configures an operator. An option that does not apply to the operator is a build error.
type Option interface{ apply(*settings) }

// settings holds what options change: the node, and values that only some kinds of operator use.
type settings struct {
	*graph.Node
	lateness time.Duration
	// lateTag is the side output for late records, or "" if there is none. lateType is the tag's
	// record type.
	lateTag string
	// migrations are for the accumulators of an aggregate.
	migrations []state.Option
	lateType   reflect.Type
	lateSide   func() operator.Side
	// timerLimit is the value of TimerLimit, or nil for the default.
	timerLimit *int64
	// failureTags and maxBadRecords are the values of FailuresTo and MaxBadRecordsPerHour.
	failureTags   []failureTag
	maxBadRecords *int64
	// specific holds the options that the operator has not taken yet, in the order given.
	specific []specificOption
	// stored holds the results of recordOptions.
	stored map[reflect.Type][]state.Option
	// codecs holds the values of RecordCodec that recordOptions has taken.
	codecs map[reflect.Type]any
}

type option func(*settings)

func (o option) apply(s *settings) { o(s) }

// specificOption is an option that only some operators accept. An operator reads it with
// settings.take. Job.Build reports the options that no operator has taken.
type specificOption struct {
	// name is the function that created the option, and owners describes the operators that accept
	// it, to complete the sentence "NAME is an option of OWNERS".
	name, owners string
	value        any
}

func (o specificOption) apply(s *settings) { s.specific = append(s.specific, o) }

// take removes the options with a name and returns the value of the last one.
func (s *settings) take(name string) (value any, ok bool) {
	values := s.takeIf(func(o specificOption) bool { return o.name == name })
	if len(values) == 0 {
		return nil, false
	}
	return values[len(values)-1], true
}

// takeIf removes the options that match and returns their values in the order given.
func (s *settings) takeIf(match func(specificOption) bool) (values []any) {
	var rest []specificOption
	for _, o := range s.specific {
		if match(o) {
			values = append(values, o.value)
		} else {
			rest = append(rest, o)
		}
	}
	s.specific = rest
	return values
}

// Parallelism sets the number of subtasks of an operator.
func Parallelism(n int) Option { return option(func(s *settings) { s.Node.Parallelism = n }) }

// Named sets the operator's display name. State is matched by id, so the name may change freely.
func Named(name string) Option { return option(func(s *settings) { s.Name = name }) }

// ID sets the id of a stateless operator. The default is its kind and its position in the job, such
// as "map-2".
func ID(id string) Option { return option(func(s *settings) { s.Node.ID = id }) }

// apply applies the options of an operator that has no windows.
func apply(j *Job, n *graph.Node, opts []Option) *graph.Node {
	return applyWithoutWindows(j, n, opts).Node
}

func applyWithoutWindows(j *Job, n *graph.Node, opts []Option) *settings {
	s := applyOptions(j, n, opts)
	if s.lateness != 0 || s.lateTag != "" || len(s.migrations) > 0 {
		j.failf(n.Site, "AllowedLateness, LateTo and MigrateAccumulator are options of windows and of some other stateful operators; none applies to this %s", n.Kind)
	}
	return s
}

// applyWithLateOutput applies the options of an operator that has no windows but accepts LateTo.
func applyWithLateOutput(j *Job, n *graph.Node, opts []Option) *settings {
	s := applyOptions(j, n, opts)
	if s.lateness != 0 || len(s.migrations) > 0 {
		j.failf(n.Site, "AllowedLateness and MigrateAccumulator are options of windows; this %s has none", n.Kind)
	}
	return s
}

func applyOptions(j *Job, n *graph.Node, opts []Option) *settings {
	s := &settings{Node: n}
	n.Site = site()
	for i, o := range opts {
		if o == nil {
			j.failf(n.Site, "option %d of the %s is nil", i+1, n.Kind)
			continue
		}
		o.apply(s)
	}
	if s.timerLimit != nil && *s.timerLimit <= 0 {
		j.failf(n.Site, "TimerLimit(%d): the limit must be positive", *s.timerLimit)
	} else if s.timerLimit != nil && !hasUserTimers(n) {
		j.failf(n.Site, "TimerLimit is an option of a function on a keyed stream; this %s has no timers", n.Kind)
	}
	j.refuseZero(n.Site)
	s.declareFailures(j)
	if len(s.specific) > 0 {
		j.specific = append(j.specific, s)
	}
	return s
}

// hasUserTimers reports whether a node runs a function that can set timers.
func hasUserTimers(n *graph.Node) bool {
	return n.Keyed && (n.Kind == "process" || n.Kind == "co-process" || n.Kind == broadcastKind)
}

// untaken returns an error for each option that the operator has not taken.
func (s *settings) untaken() (errs []error) {
	for _, o := range s.specific {
		errs = append(errs, fmt.Errorf("%s: %s is an option of %s; it does not apply to this %s", s.Site, o.name, o.owners, s.Kind))
	}
	return errs
}

// declareLate declares the side output of LateTo, if the option is given. records is the type of
// the operator's input.
func (s *settings) declareLate(j *Job, f *operator.Factory, records reflect.Type) {
	if s.lateTag == "" {
		return
	}
	if s.lateType != records {
		j.failf(s.Site, "operator %q: the tag for late records has the type %v, but the records have the type %v", s.Node.ID, s.lateType, records)
	} else if err := f.DeclareSide(s.lateTag, s.lateSide); err != nil {
		j.failf(s.Site, "operator %q: %w", s.Node.ID, err)
	}
}
