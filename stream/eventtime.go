package stream

import (
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/endpoint"
	"github.com/weirstream/weir/watermark"
)

// AssignEventTime replaces the timestamps and the watermarks of a stream with those of a strategy, as Flink's
// assignTimestampsAndWatermarks does. Use it if the time of a record is known only after a transformation. Otherwise
// pass the strategy to From, which also orders files and waits for new splits. The source of s needs no strategy. The id
// identifies the watermarks in snapshots.
//
// If no keyed operator or shuffle lies between the sources and the operator, each split has its own watermark. A split
// counts while it has a backlog, and from its first record that reaches the operator. Files that wait for a reader hold
// event time. Otherwise each subtask treats all that it receives as one split, so the out-of-orderness bound must hold
// across the splits and the subtasks that it reads from. The default parallelism is that of the preceding operator, unless
// s is repartitioned. Watermarks follow at the job's watermark interval, and punctuated ones immediately.
//
// A subtask holds back event time until it gets a record, unless its input has ended or is idle, as that of a source
// subtask without splits is. The timeouts of Idle and FollowWallClock run while the subtask waits for records, whatever
// keeps them away, except while a [LoadFirst] or a lookup pauses its source or a scheduled run waits for its backlog. Without them, a
// subtask also holds back event time after a pause of its input, until its next record.
// A strategy with Align is a build error, because only a source can pause its splits.
func AssignEventTime[T any](s Stream[T], id string, strategy watermark.Strategy[T], opts ...Option) Stream[T] {
	return Stream[T](addAssigner(s.input(), id, splittime.Of(splittime.Typed[T](strategy)), opts))
}

func addAssigner(in declare.Input, id string, strategy *splittime.Strategy, opts []Option) declare.Stream {
	c := begin(id, "assign-event-time", opts, in)
	assigner := &endpoint.Assigner{Records: in.Records, Strategy: strategy}
	c.Check(assigner.Describe(c.Node))
	return c.Add()
}
