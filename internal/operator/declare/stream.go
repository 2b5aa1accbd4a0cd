package declare

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
)

// Stream is a stream.Stream without the type of its records. It is immutable.
type Stream struct {
	job     *Job
	outputs []output
}

// port names an output of a node.
type port struct {
	node *graph.Node
	tag  string
}

// output is one of the outputs that make up a stream.
type output struct {
	port
	partition graph.Partition
	// custom creates the writers of the edge if partition is graph.Custom.
	custom stage.EdgeFactory
}

// Job returns the job, or nil for the zero Stream.
func (s Stream) Job() *Job { return s.job }

// Partition returns s with another partitioning. custom is nil unless p is graph.Custom.
func (s Stream) Partition(p graph.Partition, custom stage.EdgeFactory) Stream {
	s.outputs = slices.Clone(s.outputs)
	for i := range s.outputs {
		s.outputs[i].partition, s.outputs[i].custom = p, custom
	}
	return s
}

// IsBroadcast reports whether each record goes to all subtasks of a consumer.
func (s Stream) IsBroadcast() bool {
	return !slices.ContainsFunc(s.outputs, func(o output) bool { return o.partition != graph.Broadcast })
}

// Union returns the records of both streams.
func (s Stream) Union(other Stream) Stream {
	if other.job != s.job {
		s.job.Failf(Site(), "Union: the streams belong to two jobs")
		return s
	}
	return Stream{s.job, slices.Concat(s.outputs, other.outputs)}
}

// Connect records a mistake unless two streams can be the inputs of one operator.
func Connect(first, second Stream) {
	at := Site()
	first.job.refuseZero(at)
	second.job.refuseZero(at)
	if first.job != second.job {
		first.job.Failf(at, "Connect: the streams belong to two jobs")
	}
}

// Side returns the records that the producers of s emit to a tag.
func (s Stream) Side(side Side) Stream {
	out := Stream{job: s.job}
	for _, o := range s.outputs {
		n := o.node
		if t, ok := s.job.failureTags[port{n, side.Tag}]; ok {
			if t.Records.Reflect != side.Records.Reflect {
				s.job.Failf(Site(), "side output of %q: tag %q is used with two types", n.ID, side.Tag)
			}
		} else if f, ok := n.Body.(*operator.Factory); !ok {
			s.job.Failf(Site(), "the %s at %s has no side outputs; use the stream of the operator that emits to the tag", n.Kind, n.Site)
			continue
		} else if err := f.DeclareSide(side.Tag, side.Records); err != nil {
			s.job.Failf(Site(), "side output of %q: %w", n.ID, err)
		}
		out.outputs = append(out.outputs, output{port: port{n, side.Tag}, partition: graph.Forward})
	}
	return out
}

// Input is a stream as an operator consumes it.
type Input struct {
	Stream
	Records *erased.Type
	// Keys and Edge are nil unless the stream is keyed.
	Keys *operator.KeyType
	Edge *stage.HashEdge
	// keyFunction is graph.Node.KeyFunction.
	keyFunction any
}

// SourceInput stands for the records that a source of j reads.
func SourceInput(j *Job, records *erased.Type) Input {
	return Input{Stream: Stream{job: j}, Records: records}
}

// edges returns the edges through which an operator consumes the input.
func (in Input) edges(second bool) (edges []graph.Edge) {
	for _, o := range in.outputs {
		e := graph.Edge{From: o.node, Tag: o.tag, Second: second, Partition: o.partition, Body: stage.SpreadEdge{Records: in.Records}}
		if in.Edge != nil {
			e.Partition, e.Body = graph.Hash, in.Edge
		} else if o.custom != nil {
			e.Body = o.custom
		}
		edges = append(edges, e)
	}
	return edges
}

// KeyBy returns s as a keyed input. It does not check the type of the keys.
//
//go:noinline
func KeyBy[K comparable, T any](s Stream, key func(T) K) Input {
	e := stage.NewHashEdge(key)
	return Input{s, e.Layout().Records, operator.KeyTypeOf[K](), e, key}
}

// Keyed is the underlying type of stream.Keyed.
type Keyed[K comparable, T any] struct {
	_     [0]func(T) K
	input Input
}

// Typed returns a keyed input with its types.
func Typed[K comparable, T any](in Input) Keyed[K, T] { return Keyed[K, T]{input: in} }

// Untyped is the inverse of Typed.
func Untyped[K comparable, T any](k Keyed[K, T]) Input { return k.input }
