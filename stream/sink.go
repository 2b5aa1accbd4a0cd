package stream

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/console"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/storage"
)

// To writes the records of s to a sink. The id identifies the sink's pending commits in snapshots.
func To[T, C any](s Stream[T], id string, sink connector.Sink[T, C], opts ...Option) {
	n := apply(s.job, &graph.Node{
		ID: id, Kind: "sink", Role: graph.Sink, Stateful: true,
		Inputs: edges(s), Body: sinkFactory[T, C]{sink},
		Options: map[string]string{"delivery": sink.Delivery().String()},
	}, opts)
	s.job.add(n)
}

// Print writes each record to standard output, prefixed with the label and the subtask.
func Print[T any](s Stream[T], label string, opts ...Option) {
	n := apply(s.job, &graph.Node{
		Kind: "print", Role: graph.Sink, Inputs: edges(s),
		Body: sinkFactory[T, connector.NoCommit]{console.Sink[T](os.Stdout, label)},
	}, opts)
	s.job.add(n)
}

type sinkFactory[T, C any] struct{ sink connector.Sink[T, C] }

func (b sinkFactory[T, C]) NewOperator() stage.Operator  { return &sinkOp[T, C]{sink: b.sink} }
func (b sinkFactory[T, C]) Delivery() connector.Delivery { return b.sink.Delivery() }

// Connector implements stage.ConnectorFactory.
func (b sinkFactory[T, C]) Connector() any { return b.sink }

func (b sinkFactory[T, C]) NewCommitter(c connector.CommitterContext) (stage.Committer, error) {
	inner, err := b.sink.NewCommitter(c)
	if err != nil || inner == nil {
		return nil, err
	}
	return &committer[C]{inner: inner, codec: b.sink.CommittableCodec()}, nil
}

func (b sinkFactory[T, C]) CommittableFormat() codec.Format {
	if c := b.sink.CommittableCodec(); c != nil {
		return c.Format()
	}
	return codec.Format{}
}

// DescribeCommittable implements stage.CommittableDescriber.
func (b sinkFactory[T, C]) DescribeCommittable(data []byte) (string, error) {
	c, err := b.sink.CommittableCodec().Decode(data)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(c), nil
}

// committer decodes committables for a typed committer.
type committer[C any] struct {
	inner connector.Committer[C]
	codec codec.Codec[C]
}

func (c *committer[C]) Commit(ctx context.Context, data [][]byte) error {
	cs, err := c.decode(data)
	if err != nil {
		return err
	}
	return c.inner.Commit(ctx, cs)
}

func (c *committer[C]) decode(data [][]byte) ([]C, error) {
	cs := make([]C, len(data))
	for i, d := range data {
		v, err := c.codec.Decode(d)
		if err != nil {
			return nil, fmt.Errorf("committable: %w", err)
		}
		cs[i] = v
	}
	return cs, nil
}

// Inspect implements stage.Inspector.
func (c *committer[C]) Inspect(ctx context.Context, data [][]byte) error {
	inspector, ok := c.inner.(connector.Inspector[C])
	if !ok {
		return nil
	}
	cs, err := c.decode(data)
	if err != nil {
		return err
	}
	return inspector.Inspect(ctx, cs)
}

func (c *committer[C]) Sweep(ctx context.Context, stillNewest func() error) error {
	return c.inner.Sweep(ctx, stillNewest)
}

func (c *committer[C]) Close() error { return c.inner.Close() }

// sinkOp drives a sink's writer.
type sinkOp[T, C any] struct {
	operator.Base
	sink   connector.Sink[T, C]
	writer connector.Writer[T, C]
	codec  codec.Codec[C]
	cost   stage.CallCost
	host   connectorContext
	times  sinkTimes

	// flushDelay is the delay of a connector.TimedFlusher in milliseconds, or 0. If flushDue is
	// true, the writer holds records and is flushed at the processing time flushAt.
	flushDelay, flushAt int64
	flushDue            bool
}

func (o *sinkOp[T, C]) Input() any { return o }

func (o *sinkOp[T, C]) Open(c *stage.Context) error {
	if err := o.Base.Open(c); err != nil {
		return err
	}
	o.EnterUserCode()
	o.host, o.times = newConnectorContext(c), newSinkTimes(c)
	w, err := o.sink.NewWriter(sinkContext{o.host})
	if err != nil {
		return o.Fail(err)
	}
	o.writer, o.codec = w, o.sink.CommittableCodec()
	if err := o.host.bad.CheckKeys(); err != nil {
		return o.Fail(err)
	}
	if timed, ok := w.(connector.TimedFlusher); ok {
		if delay := timed.FlushDelay(); delay > 0 {
			o.flushDelay = max(delay.Milliseconds(), 1)
		}
	}
	o.LeaveUserCode()
	return nil
}

func (o *sinkOp[T, C]) Receive(b *stage.Rows[T]) error {
	o.CountIn(len(b.Vals))
	vals, times := admit(&o.times, b)
	if len(vals) == 0 {
		return nil
	}
	o.EnterUserCode()
	begin := time.Now()
	o.host.bad.Begin()
	if err := o.host.bad.End(o.writer.Write(vals, times)); err != nil {
		return o.Fail(err)
	}
	o.cost.Observe(o.Context.Pacer, len(vals), time.Since(begin))
	o.LeaveUserCode()
	o.Context.Metrics.RecordsOut.Add(int64(len(vals)))
	if o.flushDelay > 0 && !o.flushDue {
		o.flushAt, o.flushDue = o.Context.Now()+o.flushDelay, true
	}
	return nil
}

func (o *sinkOp[T, C]) Advance(wm int64, _ int) (bool, error) {
	o.times.Watermark = max(o.times.Watermark, wm)
	return false, nil
}

func (o *sinkOp[T, C]) NextProcessingTime() (int64, bool) { return o.flushAt, o.flushDue }

func (o *sinkOp[T, C]) ProcessingTime(now int64, _ int) (bool, error) {
	if !o.flushDue || now < o.flushAt {
		return false, nil
	}
	return false, o.flushWriter(false)
}

func (o *sinkOp[T, C]) PrepareSnapshot(b *stage.Barrier) error {
	if o.sink.Delivery() == connector.None {
		return nil
	}
	return o.flushWriter(b.Stop || b.Kind != snapshot.Checkpoint)
}

// flushWriter flushes the writer. If finish is true, the writer first closes its open output.
func (o *sinkOp[T, C]) flushWriter(finish bool) error {
	o.flushDue = false
	return o.RunUserCode(func() error {
		o.host.bad.Begin()
		if finisher, ok := o.writer.(connector.Finisher); ok && finish {
			if err := finisher.Finish(o.host.ctx); err != nil {
				return o.host.bad.End(err)
			}
		}
		return o.host.bad.End(o.writer.Flush(o.host.ctx))
	})
}

func (o *sinkOp[T, C]) CheckpointComplete(id int64) error {
	listener, ok := o.writer.(connector.CompletionListener)
	if !ok {
		return nil
	}
	return o.RunUserCode(func() error { return listener.CheckpointComplete(id) })
}

func (o *sinkOp[T, C]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	o.EnterUserCode()
	cs, err := o.writer.PreCommit(b.ID)
	if err := o.host.bad.End(err); err != nil {
		return stage.Part{}, o.Fail(err)
	}
	o.LeaveUserCode()
	p := stage.Part{Published: new(o.times.Published)}
	if len(cs) == 0 && o.sink.Delivery() != connector.ExactlyOnce {
		return p, nil
	}
	f := o.codec.Format()
	p.CommittableFormat = &f // Even without committables, the format identifies an exactly-once sink.
	for _, c := range cs {
		d, err := o.codec.Append(nil, c)
		if err != nil {
			return stage.Part{}, o.Fail(err)
		}
		p.Committables = append(p.Committables, d)
	}
	return p, nil
}

func (o *sinkOp[T, C]) Committed(id int64) error {
	return o.RunUserCode(func() error { return o.writer.Committed(id) })
}

func (o *sinkOp[T, C]) EndInput() error { return o.flushWriter(true) }

func (o *sinkOp[T, C]) Close() error {
	if o.writer == nil {
		return nil
	}
	if err := o.writer.Close(); err != nil {
		return o.Fail(err)
	}
	return nil
}

// sinkContext is a connector.SinkContext and a connector.StorageContext over an operator's context.
type sinkContext struct{ connectorContext }

func (s sinkContext) Logger() *slog.Logger { return s.c.Logger }
func (s sinkContext) Job() string          { return s.c.Job }
func (s sinkContext) Lineage() string      { return s.c.Lineage }
func (s sinkContext) Attempt() int64       { return s.c.Attempt }
func (s sinkContext) Operator() string     { return s.c.Operator }
func (s sinkContext) Subtask() int         { return s.c.Subtask }
func (s sinkContext) Parallelism() int     { return s.c.Parallelism }
func (s sinkContext) CheckpointInterval() time.Duration {
	return time.Duration(s.c.CheckpointInterval) * time.Millisecond
}
func (s sinkContext) CheckpointTimeout() time.Duration {
	return time.Duration(s.c.CheckpointTimeout) * time.Millisecond
}
func (s sinkContext) SinkStorage() storage.Blobs { return s.c.SinkStorage }
func (s sinkContext) FirstCheckpoint() int64     { return s.c.FirstCheckpoint }
