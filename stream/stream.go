package stream

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Stream is a stream of records of type T. It is a small value; using it
// twice sends its records to both consumers.
type Stream[T any] streamFields

// Keyed is a stream whose records have a key. The state and the timers of a function on it are
// scoped to the key of the current record. KeyBy creates it.
type Keyed[K comparable, T any] keyedFields[K, T]

// These structs have only unexported fields. Package table converts to and from them.
type (
	streamFields                     = declare.Stream
	keyedFields[K comparable, T any] = declare.Keyed[K, T]
)

// Rebalance distributes the records of s round-robin, batch by batch, over the consumer's subtasks.
// The records of a key lose their order, and a later KeyBy does not bring it back.
func Rebalance[T any](s Stream[T]) Stream[T] {
	return Stream[T](declare.Stream(s).Partition(graph.Rebalance, nil))
}

// Broadcast sends every record of s to every subtask of the consumer. KeyedBroadcastProcess and
// BroadcastProcess take such a stream as their second input.
func Broadcast[T any](s Stream[T]) Stream[T] {
	return Stream[T](declare.Stream(s).Partition(graph.Broadcast, nil))
}

// Union merges streams of one type. The records of each stream keep their order, but there is no
// order between streams. If a stream is given twice, its records arrive twice.
func Union[T any](s Stream[T], more ...Stream[T]) Stream[T] {
	out := declare.Stream(s)
	for _, m := range more {
		out = out.Union(declare.Stream(m))
	}
	return Stream[T](out)
}

// KeyBy partitions a stream by the key that the function computes from each record. The function must be deterministic
// and safe for concurrent use. K must be a number, a bool, a string, a time.Time, a byte array or a flat struct of such
// types; any other type is a build error. A time is compared as an instant, and functions receive it in UTC. Keys are
// compared by their encoding: all NaN values are one key, and so are -0 and +0.
func KeyBy[K comparable, T any](s Stream[T], key func(T) K) Keyed[K, T] {
	return Keyed[K, T](declare.Typed[K, T](checkKeyBy(declare.KeyBy(declare.Stream(s), key), key != nil)))
}

func checkKeyBy(in declare.Input, hasFunction bool) declare.Input {
	if err := in.Edge.Err(); err != nil {
		in.Job().Failf(declare.Site(), "KeyBy: %w", err)
	}
	if !hasFunction {
		in.Job().Failf(declare.Site(), "KeyBy: the key function is nil")
	}
	return in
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
	return Stream[T](declare.Stream(s).Side(declare.Side{Tag: tag.name, Records: erased.Of[T]()}))
}
