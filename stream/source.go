package stream

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/endpoint"
	"github.com/weirstream/weir/watermark"
)

// From reads a source. The id identifies the source's positions in snapshots.
//
// At most one watermark strategy may be given. Without a strategy, records keep the source's
// timestamps and event time does not advance until the input ends. If that keeps a window or an
// event timer from ever firing, the build refuses the job; see [Intended].
func From[T any, S connector.Split, E any](j *Job, id string, src connector.Source[T, S, E], wm ...watermark.Strategy[T]) Stream[T] {
	return FromWith(j, id, src, nil, wm...)
}

// FromWith is From with operator options, such as Parallelism.
func FromWith[T any, S connector.Split, E any](j *Job, id string, src connector.Source[T, S, E], opts []Option, wm ...watermark.Strategy[T]) Stream[T] {
	var strategy watermark.Strategy[T]
	if len(wm) == 1 {
		strategy = wm[0]
	}
	return Stream[T](addSource(j, id, endpoint.NewSource(src, splittime.Of(splittime.Typed[T](strategy))), len(wm), opts))
}

func addSource(j *Job, id string, src *endpoint.Source, strategies int, opts []Option) declare.Stream {
	c := begin(id, "source", opts, declare.SourceInput(j.declared(), src.Records()))
	err := src.Describe(c.Node)
	if strategies > 1 {
		c.Job.Failf(c.Site, "source %q has %d watermark strategies; at most one is allowed", id, strategies)
	} else if err != nil && strategies == 1 {
		c.Job.Failf(c.Site, "source %q: %w", id, err)
	}
	return c.Add()
}

// FromSlice reads the records of a slice in order. One subtask reads them all, regardless of the
// parallelism.
func FromSlice[T any](j *Job, id string, records []T, wm ...watermark.Strategy[T]) Stream[T] {
	return From(j, id, datagen.FromSlice(records), wm...)
}
