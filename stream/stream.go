package stream

import (
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/graph"
	"github.com/weirstream/weir/internal/keygroup"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/stage"
	"github.com/weirstream/weir/state"
)

// Stream is a stream of records of type T. It is a small value; using it
// twice sends its records to both consumers.
type Stream[T any] struct {
	job    *Job
	inputs []input
}

// input is one of the operator outputs that make up a stream.
type input struct {
	node      *graph.Node
	tag       string
	partition graph.Partition
}

// Keyed is a stream whose records have a key. The state and the timers of a function on it are
// scoped to the key of the current record. KeyBy creates it.
type Keyed[K comparable, T any] struct {
	stream Stream[T]
	key    func(T) K
}

// Option configures an operator. An option that does not apply to the operator is a build error.
type Option interface{ apply(*settings) }

// settings holds what options change: the node, and values that only some kinds of operator use.
type settings struct {
	*graph.Node
	lateness time.Duration
	// lateTag is the side output for late records, or "" if there is none. lateType is the tag's
	// record type.
	lateTag string
	// migrations are for the accumulators of an Aggregate.
	migrations []state.Option
	lateType   reflect.Type
	lateSide   func() operator.Side
	// timerLimit is the value of TimerLimit, or nil for the default.
	timerLimit *int64
}

type option func(*settings)

func (o option) apply(s *settings) { o(s) }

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
		j.failf(n.Site, "AllowedLateness, LateTo and MigrateAccumulator are options of Aggregate; a %s has no windows", n.Kind)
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
	switch {
	case s.timerLimit == nil:
	case *s.timerLimit <= 0:
		j.failf(n.Site, "TimerLimit(%d): the limit must be positive", *s.timerLimit)
	case !n.Keyed || n.Kind == "aggregate":
		j.failf(n.Site, "TimerLimit is an option of a function on a keyed stream; this %s has no timers", n.Kind)
	}
	return s
}

// edges returns the edges through which an operator consumes s.
func edges[T any](s Stream[T]) []graph.Edge {
	es := make([]graph.Edge, len(s.inputs))
	for i, in := range s.inputs {
		es[i] = graph.Edge{From: in.node, Tag: in.tag, Partition: in.partition, Body: stage.SpreadEdge[T]{}}
	}
	return es
}

// keyedEdges returns the edges through which a keyed operator consumes s.
func keyedEdges[K comparable, T any](s Keyed[K, T]) []graph.Edge {
	es := make([]graph.Edge, len(s.stream.inputs))
	for i, in := range s.stream.inputs {
		es[i] = graph.Edge{
			From: in.node, Tag: in.tag, Partition: graph.Hash,
			Body: stage.HashEdge[K, T]{Key: s.key},
		}
	}
	return es
}

// from returns the stream of a node's main output.
func from[T any](j *Job, n *graph.Node) Stream[T] {
	return Stream[T]{job: j, inputs: []input{{node: n, partition: graph.Forward}}}
}

func with[T any](s Stream[T], p graph.Partition) Stream[T] {
	out := Stream[T]{job: s.job, inputs: make([]input, len(s.inputs))}
	for i, in := range s.inputs {
		in.partition = p
		out.inputs[i] = in
	}
	return out
}

// Rebalance distributes the records of s round-robin, batch by batch, over the consumer's subtasks.
func Rebalance[T any](s Stream[T]) Stream[T] { return with(s, graph.Rebalance) }

// Broadcast sends every record of s to every subtask of the consumer. KeyedBroadcastProcess and
// BroadcastProcess take such a stream as their second input.
func Broadcast[T any](s Stream[T]) Stream[T] { return with(s, graph.Broadcast) }

// Union merges streams of one type. The records of each stream keep their order, but there is no
// order between streams. If a stream is given twice, its records arrive twice.
func Union[T any](s Stream[T], more ...Stream[T]) Stream[T] {
	out := Stream[T]{job: s.job, inputs: append([]input(nil), s.inputs...)}
	for _, m := range more {
		if m.job != s.job {
			s.job.failf(site(), "Union: the streams belong to two jobs")
			continue
		}
		out.inputs = append(out.inputs, m.inputs...)
	}
	return out
}

// KeyBy partitions a stream by the key that the function computes from each record. The function
// must be deterministic and safe for concurrent use. K must be a number, a bool, a string, a byte
// array or a flat struct of such types; any other type is a build error.
func KeyBy[K comparable, T any](s Stream[T], key func(T) K) Keyed[K, T] {
	if _, err := keygroup.NewHasher[K](); err != nil {
		s.job.failf(site(), "KeyBy: %w", err)
	}
	if key == nil {
		s.job.failf(site(), "KeyBy: the key function is nil")
	}
	return Keyed[K, T]{stream: s, key: key}
}

// Tag names a side output of records of type T.
type Tag[T any] struct{ name string }

// NewTag returns a tag. The name must not be empty, and must be unique within the operator that
// emits to the tag.
func NewTag[T any](name string) Tag[T] { return Tag[T]{name: name} }

// Name returns the name of the tag.
func (t Tag[T]) Name() string { return t.name }

// SideOutput returns the records that the operator which produces s emits to the tag.
func SideOutput[Out, T any](s Stream[Out], tag Tag[T]) Stream[T] {
	out := Stream[T]{job: s.job}
	for _, in := range s.inputs {
		f, ok := in.node.Body.(*operator.Factory)
		if !ok {
			s.job.failf(site(), "the %s at %s has no side outputs; only process functions and aggregates have them", in.node.Kind, in.node.Site)
			continue
		}
		if err := f.DeclareSide(tag.name, operator.NewSide[T]); err != nil {
			s.job.failf(site(), "side output of %q: %w", in.node.ID, err)
		}
		out.inputs = append(out.inputs, input{node: in.node, tag: tag.name, partition: graph.Forward})
	}
	return out
}
