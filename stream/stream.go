package stream

import (
	"reflect"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/keygroup"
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
	// custom creates the writers of the edge if partition is graph.Custom.
	custom stage.EdgeFactory
}

// Keyed is a stream whose records have a key. The state and the timers of a function on it are
// scoped to the key of the current record. KeyBy creates it.
type Keyed[K comparable, T any] struct {
	stream Stream[T]
	key    func(T) K
}

// edges returns the edges through which an operator consumes s.
func edges[T any](s Stream[T]) []graph.Edge {
	es := make([]graph.Edge, len(s.inputs))
	for i, in := range s.inputs {
		es[i] = graph.Edge{From: in.node, Tag: in.tag, Partition: in.partition, Body: stage.SpreadEdge[T]{}}
		if in.partition == graph.Custom {
			es[i].Body = in.custom
		}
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
		if t, ok := s.job.failureTags[output{in.node, tag.name}]; ok {
			if t.failures != reflect.TypeFor[T]() {
				s.job.failf(site(), "side output of %q: tag %q is used with two types", in.node.ID, tag.name)
			}
		} else if f, ok := in.node.Body.(*operator.Factory); !ok {
			s.job.failf(site(), "the %s at %s has no side outputs; use the stream of the operator that emits to the tag", in.node.Kind, in.node.Site)
			continue
		} else if err := f.DeclareSide(tag.name, operator.NewSide[T]); err != nil {
			s.job.failf(site(), "side output of %q: %w", in.node.ID, err)
		}
		out.inputs = append(out.inputs, input{node: in.node, tag: tag.name, partition: graph.Forward})
	}
	return out
}
