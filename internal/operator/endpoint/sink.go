package endpoint

import (
	"log/slog"
	"math"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/storage"
)

// sinkOp drives a sink's writer.
type sinkOp struct {
	operator.Base
	sink *Sink
	// writer is nil until it has been created.
	writer *writer
	cost   stage.CallCost
	host   connectorContext
	times  sinkTimes
	// eventTime is what the writer can read. It omits the restored watermark, which the sources may have discarded.
	eventTime jobcontext.SinkTime

	// flushDelay is the delay of a connector.TimedFlusher in milliseconds, or 0. If flushDue is
	// true, the writer holds records and is flushed at the processing time flushAt.
	flushDelay, flushAt int64
	flushDue            bool
}

func (o *sinkOp) Open(c *stage.Context) error {
	if err := o.Base.Open(c); err != nil {
		return err
	}
	o.EnterUserCode()
	o.host, o.times = newConnectorContext(c), newSinkTimes(c)
	o.eventTime.Watermark = math.MinInt64
	//nolint:fatcontext // Open runs once.
	o.host.ctx = jobcontext.With(o.host.ctx, func(v *jobcontext.Values) { v.SinkTime = &o.eventTime })
	w, err := o.sink.newWriter(sinkContext{o.host})
	if err != nil {
		return o.Fail(err)
	}
	o.writer = w
	if err := o.host.bad.CheckKeys(); err != nil {
		return o.Fail(err)
	}
	if timed, ok := w.untypedWriter.(connector.TimedFlusher); ok {
		if delay := timed.FlushDelay(); delay > 0 {
			o.flushDelay = max(delay.Milliseconds(), 1)
		}
	}
	o.LeaveUserCode()
	return nil
}

func (o *sinkOp) receive(b *stage.Rows) error {
	o.CountIn(b.Len())
	vals, times := o.times.admit(b)
	if len(times) == 0 {
		return nil
	}
	o.EnterUserCode()
	begin := time.Now()
	o.host.bad.Begin()
	if err := o.host.bad.End(o.writer.write(vals, times)); err != nil {
		return o.Fail(err)
	}
	o.cost.Observe(o.Context.Pacer, len(times), time.Since(begin))
	o.LeaveUserCode()
	o.Context.Metrics.RecordsOut.Add(int64(len(times)))
	if o.flushDelay > 0 && !o.flushDue {
		o.flushAt, o.flushDue = o.Context.Now()+o.flushDelay, true
	}
	return nil
}

func (o *sinkOp) Advance(wm int64, _ int) (bool, error) {
	o.times.Watermark = max(o.times.Watermark, wm)
	if wm < math.MaxInt64 {
		o.eventTime.Watermark = max(o.eventTime.Watermark, wm)
	}
	return false, nil
}

// SetIdle implements stage.IdleAware.
func (o *sinkOp) SetIdle(idle bool) { o.eventTime.Idle = idle || o.times.Watermark == math.MaxInt64 }

func (o *sinkOp) NextProcessingTime() (int64, bool) { return o.flushAt, o.flushDue }

func (o *sinkOp) ProcessingTime(now int64, _ int) (bool, error) {
	if !o.flushDue || now < o.flushAt {
		return false, nil
	}
	return false, o.flushWriter(false)
}

func (o *sinkOp) PrepareSnapshot(b *stage.Barrier) error {
	if o.sink.Delivery() == connector.None {
		return nil
	}
	return o.flushWriter(b.Stop || b.Kind != snapshot.Checkpoint)
}

// flushWriter flushes the writer. If finish is true, the writer first closes its open output.
func (o *sinkOp) flushWriter(finish bool) error {
	o.flushDue = false
	return o.RunUserCode(func() error {
		o.host.bad.Begin()
		if finisher, ok := o.writer.untypedWriter.(connector.Finisher); ok && finish {
			if err := finisher.Finish(o.host.ctx); err != nil {
				return o.host.bad.End(err)
			}
		}
		return o.host.bad.End(o.writer.Flush(o.host.ctx))
	})
}

func (o *sinkOp) CheckpointComplete(id int64) error {
	listener, ok := o.writer.untypedWriter.(connector.CompletionListener)
	if !ok {
		return nil
	}
	return o.RunUserCode(func() error { return listener.CheckpointComplete(id) })
}

func (o *sinkOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	o.EnterUserCode()
	committables, err := o.sink.preCommit(o.writer.untypedWriter, b.ID, o.host.bad.End)
	if err != nil {
		return stage.Part{}, o.Fail(err)
	}
	o.LeaveUserCode()
	p := stage.Part{Committables: committables, Unkeyed: snapshot.Unkeyed{Published: new(o.times.Published)}}
	// Even without committables, the format identifies an exactly-once sink.
	if len(committables) > 0 || o.sink.Delivery() == connector.ExactlyOnce {
		p.CommittableFormat = new(o.sink.CommittableFormat())
	}
	return p, nil
}

func (o *sinkOp) Committed(id int64) error {
	return o.RunUserCode(func() error { return o.writer.Committed(id) })
}

func (o *sinkOp) EndInput() error {
	o.eventTime.Ended = true
	return o.flushWriter(true)
}

func (o *sinkOp) Close() error {
	if o.writer == nil {
		return nil
	}
	if err := o.writer.Close(); err != nil {
		return o.Fail(err)
	}
	return nil
}

// sinkContext is a connector.SinkContext over an operator's context.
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
