package stream

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// PartitionBy sends each record of s to the subtask of the consumer whose index partition returns.
// subtasks is the consumer's parallelism. An index outside 0 to subtasks-1 or a panic fails the job,
// unless the producer of s has the key bad-records.ID.dir. The function must be safe for concurrent use.
//
// The stream has no keys, so keyed state needs KeyBy instead. A later KeyBy, Rebalance, Broadcast or
// ToOne replaces this partitioning.
func PartitionBy[T any](s Stream[T], partition func(v T, subtasks int) int) Stream[T] {
	at := site()
	if partition == nil {
		s.job.failf(at, "PartitionBy: the function is nil")
	}
	out := with(s, graph.Custom)
	for i := range out.inputs {
		out.inputs[i].custom = stage.CustomEdge[T]{Partition: partition, Site: at}
	}
	return out
}

// ToOne sends all records of s to subtask 0 of the consumer. It does not change the consumer's
// parallelism: the other subtasks run and receive watermarks, but no records.
func ToOne[T any](s Stream[T]) Stream[T] { return with(s, graph.Global) }
