package stream

import (
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/watermark"
)

// sourceOp drives a source's reader.
type sourceOp[T any, S connector.Split, E any] struct {
	operator.Base
	factory        sourceFactory[T, S, E]
	codec          codec.Codec[S]
	reader         connector.Reader[T, S]
	host           connectorContext
	emit           *stage.Emitter[T]
	out            *connector.Output[T]
	splits         *watermark.Splits[T]
	active         func()
	align          aligner
	ahead          int64 // the records that the counter recordsAhead already includes
	warnedNoSplits bool  // true once the warning about a reader without splits has been logged

	// rest holds the records of the last batch that follow a punctuated watermark.
	rest   stage.Rows[T]
	origin polledOrigin
	status connector.Status

	hold     holdTracker
	clock    pollClock
	cost     stage.CallCost
	shared   sharedTime
	newSplit newSplits
	load     sourceLoad
}

func (o *sourceOp[T, S, E]) Connect(_ string, to any) error {
	if o.emit == nil {
		o.emit = stage.NewEmitter[T]()
	}
	return o.emit.Connect(to)
}

func (o *sourceOp[T, S, E]) OnActive(f func()) { o.active = f }

// Join makes the subtask a member of its alignment and of its source's frontier.
func (o *sourceOp[T, S, E]) Join(c *stage.Context) {
	if c.Batch {
		o.factory.strategy = o.factory.strategy.TimestampsOnly()
	}
	o.load.begin(c)
	o.align.join(c, o.factory.strategy.Alignment())
	o.shared.join(c, o.factory.strategy.AwaitsDiscovery(), o.factory.strategy.WallClockLag())
}

func (o *sourceOp[T, S, E]) Open(c *stage.Context) error {
	if err := o.Base.Open(c); err != nil {
		return err
	}
	if o.emit == nil {
		o.emit = stage.NewEmitter[T]()
	}
	o.emit.CountInto(&c.Metrics.RecordsOut)
	limit := stage.BatchLimit[T]()
	if c.PollLimit > 0 {
		limit = min(limit, c.PollLimit)
	}
	o.out = connector.NewOutput[T](limit)
	o.clock, o.newSplit.log = newPollClock(c.WatermarkInterval), c.Logger
	o.splits = watermark.NewSplits(o.factory.strategy)
	o.codec = o.factory.src.SplitCodec()
	o.host = newConnectorContext(c)
	r, err := o.factory.src.NewReader(readerContext{o.host})
	if err != nil {
		return o.Fail(err)
	}
	o.reader = r
	if reporter, ok := r.(connector.CatchUpReporter); ok {
		o.splits.Confirm(reporter.CaughtUp)
	}
	if err := r.Start(); err != nil {
		return o.Fail(err)
	}
	if c.Restore == nil {
		return nil
	}
	if err := o.factory.checkSplits(c.Restore.SplitFormat); err != nil {
		return o.Fail(err)
	}
	return o.addSplits(c.Restore.Splits)
}

func (o *sourceOp[T, S, E]) addSplits(encoded [][]byte) error {
	if len(encoded) == 0 {
		return nil
	}
	splits, err := o.factory.decodeSplits(encoded)
	if err != nil {
		return o.Fail(err)
	}
	for _, s := range splits {
		o.addSplit(s.SplitID())
	}
	if err := o.resumeSplits(); err != nil {
		return err
	}
	if err := o.reader.AddSplits(splits); err != nil {
		return o.Fail(err)
	}
	return nil
}

// addSplit makes a split take part in the source's watermark.
func (o *sourceOp[T, S, E]) addSplit(id string) {
	o.splits.Add(id)
	o.newSplit.add(id, o.Context.Frontier.Emitted())
}

func (o *sourceOp[T, S, E]) Event(e stage.SourceEvent) error {
	o.shared.seq = max(o.shared.seq, e.Seq)
	var err error
	switch {
	case e.Splits != nil:
		if len(e.Splits) == 0 {
			o.splits.Unassigned()
			return o.assignNothing()
		}
		return o.addSplits(e.Splits)
	case e.NoMoreSplits:
		err = o.reader.NoMoreSplits()
	default:
		err = o.reader.HandleEvent(e.Custom)
	}
	if err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *sourceOp[T, S, E]) Poll() (connector.Status, bool, error) {
	st, forward, err := o.poll()
	if st == connector.End {
		o.align.leave()
		o.shared.leave()
		o.load.finish(o.Context)
	}
	return st, forward, err
}

func (o *sourceOp[T, S, E]) poll() (connector.Status, bool, error) {
	if len(o.rest.Vals) > 0 {
		return o.pass(o.status)
	}
	if held, err := o.isHeld(); held || err != nil {
		return connector.Nothing, false, err
	}
	o.out.Reset()
	o.out.Limit(o.Context.Pacer.PollLimit())
	o.EnterUserCode()
	begin := o.clock.now()
	o.host.bad.Begin()
	st, err := o.reader.Poll(o.out)
	end := o.clock.now()
	if err := o.host.bad.End(err); err != nil {
		return st, false, o.Fail(err)
	}
	for _, id := range o.out.OpenedSplits() {
		o.addSplit(id)
	}
	n := len(o.out.Vals)
	o.clock.add(begin, end, n == 0 && st != connector.More)
	st = o.hold.polled(st, n)
	if n == 0 {
		o.LeaveUserCode()
		forward := o.finishSplits()
		return st, forward, nil
	}
	if len(o.out.Times) != n {
		return st, false, o.Fail(fmt.Errorf("reader returned %d records with %d timestamps", n, len(o.out.Times)))
	}
	o.cost.Observe(o.Context.Pacer, n, end-begin)
	if err := o.assignTimes(); err != nil || len(o.rest.Vals) == 0 {
		o.LeaveUserCode()
		return st, o.finishSplits(), err
	}
	if id := o.out.SplitID(); o.newSplit.watches(id) {
		o.newSplit.observe(id, o.rest.Times, o.Context.Frontier.Emitted())
	}
	return o.pass(st)
}

// pass emits the records up to the point at which the split's watermark must be forwarded.
func (o *sourceOp[T, S, E]) pass(st connector.Status) (connector.Status, bool, error) {
	rows, forward := o.rest, false
	o.EnterUserCode() // the watermark generator
	if o.factory.strategy.Generates() {
		step := o.splits.OnBatch(o.out.SplitID(), rows.Vals, rows.Times, o.Context.Now())
		if step.Active {
			o.active()
		}
		rows.Vals, rows.Times = rows.Vals[:step.Taken], rows.Times[:step.Taken]
		forward = step.Forward
	}
	o.LeaveUserCode()
	err := o.emit.Pass(&rows)
	n := len(rows.Vals)
	o.Context.Pacer.Handled(n)
	o.rest.Vals, o.rest.Times = o.rest.Vals[n:], o.rest.Times[n:]
	o.origin.passed += n
	o.status = st
	if len(o.rest.Vals) > 0 {
		return connector.More, forward, err
	}
	return st, o.finishSplits() || forward, err
}

func (o *sourceOp[T, S, E]) finishSplits() bool {
	ids := o.out.FinishedSplits()
	for _, id := range ids {
		o.splits.Release(id)
		o.newSplit.remove(id)
		o.Context.Metrics.DropGauges(id)
	}
	return len(ids) > 0
}

func (o *sourceOp[T, S, E]) Watermark(now int64, backPressured bool) (int64, bool) {
	if !o.factory.strategy.HasEventTime() {
		return watermark.End, false
	}
	o.EnterUserCode() // the reader's CaughtUp and the watermark generators
	o.splits.Tick(o.clock.polled.Milliseconds(), !backPressured && !o.align.wasHeld && !o.hold.heldAll())
	if o.shared.wallLag > 0 {
		o.splits.FollowWallClock(o.Context.Now())
	}
	o.splits.Advance()
	o.LeaveUserCode()
	o.newSplit.warn(false)
	o.align.report(now, o.splits.Watermark(), o.splits.Idle())
	if !o.warnedNoSplits && o.splits.Waiting() >= time.Minute {
		o.warnedNoSplits = true
		o.Context.Logger.Warn("a reader without splits holds back event time; if it is to get no split, its enumerator must call Assign without splits, or NoMoreSplits")
	}
	if n := o.splits.Ahead(); n > o.ahead {
		o.Context.Metrics.Counter("recordsAhead").Add(n - o.ahead)
		o.ahead = n
	}
	return o.shared.advance(o.splits)
}

func (o *sourceOp[T, S, E]) Flush() error { return o.emit.Flush() }

func (o *sourceOp[T, S, E]) Pending() bool { return len(o.rest.Vals) > 0 }

func (o *sourceOp[T, S, E]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	splits, err := o.reader.Snapshot(b.ID)
	if err := o.host.bad.End(err); err != nil {
		return stage.Part{}, o.Fail(err)
	}
	f := o.codec.Format()
	p := stage.Part{SplitFormat: &f, Splits: make([][]byte, len(splits))}
	// A bounded source ends again after a restore, and its load includes the results of that end.
	p.Loaded = o.load.done && !o.factory.src.Bounded() && !o.factory.mayReload()
	for i, s := range splits {
		if p.Splits[i], err = o.codec.Append(nil, s); err != nil {
			return stage.Part{}, o.Fail(fmt.Errorf("split %q: %w", s.SplitID(), err))
		}
	}
	return p, nil
}

func (o *sourceOp[T, S, E]) CheckpointComplete(id int64) error {
	if err := o.reader.CheckpointComplete(id); err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *sourceOp[T, S, E]) Close() error {
	o.align.leave()
	o.newSplit.warn(true)
	if o.reader == nil {
		return nil
	}
	if err := o.reader.Close(); err != nil {
		return o.Fail(err)
	}
	return nil
}

// readerContext is a connector.ReaderContext over an operator's context.
type readerContext struct{ connectorContext }

func (r readerContext) Logger() *slog.Logger { return r.c.Logger }
func (r readerContext) Subtask() int         { return r.c.Subtask }
func (r readerContext) Parallelism() int     { return r.c.Parallelism }
func (r readerContext) Wake()                { r.c.Wake() }
func (r readerContext) SendEvent(event any) {
	r.c.ToEnumerator(stage.ReaderMessage{Subtask: r.c.Subtask, Event: event})
}

func (r readerContext) RequestSplit() {
	r.c.ToEnumerator(stage.ReaderMessage{Subtask: r.c.Subtask, Request: true, Host: r.Host()})
}

func (r readerContext) Host() string {
	host, _ := os.Hostname()
	return host
}

func (r readerContext) Config() connector.Config { return r.c.Config() }

func (r readerContext) SetGauge(name, split string, value int64) {
	r.c.Metrics.SetGauge(stage.GaugeID{Name: name, Split: split}, value)
}
