package stream

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// PartitionBy sends each record of s to the subtask of the consumer whose index partition returns.
// subtasks is the consumer's parallelism. An index outside 0 to subtasks-1 or a panic fails the job,
// unless the producer of s has the key bad-records.ID.dir. The function must be safe for concurrent use.
//
// The stream has no keys, so keyed state needs KeyBy instead. A later KeyBy, Rebalance, Broadcast or
// ToOne replaces this partitioning.
func PartitionBy[T any](s Stream[T], partition func(v T, subtasks int) int) Stream[T] {
	in := s.input()
	edge := stage.CustomEdge{
		SpreadEdge: stage.SpreadEdge{Records: in.Records}, Site: declare.Site(),
		Partition: func(v erased.Ref, subtasks int) int { return partition(*erased.As[T](v), subtasks) },
	}
	if partition == nil {
		in.Job().Failf(edge.Site, "PartitionBy: the function is nil")
	}
	return Stream[T](in.Partition(graph.Custom, edge))
}

// ToOne sends all records of s to subtask 0 of the consumer. It does not change the consumer's
// parallelism: the other subtasks run and receive watermarks, but no records.
func ToOne[T any](s Stream[T]) Stream[T] {
	return Stream[T](declare.Stream(s).Partition(graph.Global, nil))
}
