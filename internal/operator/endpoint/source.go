package endpoint

import (
	"log/slog"
	"os"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/misuse"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/watermark"
)

// sourceOp drives a source's reader.
type sourceOp struct {
	operator.Base
	factory  *Source
	strategy *splittime.Strategy
	splits   *splittime.Tracker
	// reader is nil until it has been created.
	reader         *reader
	host           connectorContext
	active         func()
	align          aligner
	ahead          aheadCount
	warnedNoSplits bool // true once the warning about a reader without splits has been logged

	// rest holds the records of the last batch that follow a punctuated watermark.
	rest   stage.Rows
	origin polledOrigin
	// sourceTimes ends with the records of rest.
	sourceTimes sourceTimes
	status      connector.Status

	hold     holdTracker
	clock    pollClock
	cost     stage.CallCost
	shared   sharedTime
	load     sourceLoad
	restored restoredTime
	queue    sourceQueue
	progress progress
	causes   lateCauses
	check    readerCheck
	// readUntil serves Dedupe.
	readUntil readUntil
	announce  *announcer
	// timeCaughtUp is set by checkTimeCaughtUp.
	timeCaughtUp bool
}

func (o *sourceOp) OnActive(f func()) { o.active = f }

// Join makes the subtask a member of its alignment and of its source's frontier.
func (o *sourceOp) Join(c *stage.Context) {
	if c.Batch {
		o.strategy = o.strategy.TimestampsOnly()
	}
	o.load.begin(c, o.factory)
	o.align.join(c, o.strategy.Alignment)
	o.shared.join(c, o.strategy, o.factory.Bounded())
}

func (o *sourceOp) Open(c *stage.Context) error {
	if err := o.Base.Open(c); err != nil {
		return err
	}
	o.rest.Layout = &stage.Layout{Records: o.factory.records}
	limit := stage.BatchLimit(o.factory.records)
	if c.PollLimit > 0 {
		limit = min(limit, c.PollLimit)
	}
	o.clock = newPollClock(c.WatermarkInterval)
	o.splits = splittime.NewTracker(*o.strategy)
	o.restored.highest = watermark.None
	o.announce = newAnnouncer(o)
	o.host = newConnectorContext(c)
	o.host.ctx = jobcontext.With(o.host.ctx, func(v *jobcontext.Values) { //nolint:fatcontext // Open runs once.
		v.DeclareQueue, v.AwaitBatch = o.declareQueue, o.hold.awaitBatch
		if o.factory.emitsRows {
			v.Rows = new(jobcontext.RowBatch)
		}
	})
	r, err := o.factory.newReader(readerContext{o.host}, limit)
	if err != nil {
		return o.Fail(err)
	}
	o.reader = r
	if reporter, ok := r.untypedReader.(connector.CatchUpReporter); ok {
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
	if o.strategy.Generates() {
		o.loadTimes(c.Restore)
	}
	err = o.addSplits(c.Restore.Splits, nil)
	o.check.markRestored()
	return err
}

// addSplits passes splits to the reader. first is stage.SourceEvent.FirstWatermark.
func (o *sourceOp) addSplits(encoded [][]byte, first *int64) error {
	if len(encoded) == 0 {
		return nil
	}
	ids, add, err := o.factory.prepareSplits(o.reader.untypedReader, encoded)
	if err != nil {
		return o.Fail(err)
	}
	for i, id := range ids {
		o.addSplit(id)
		o.claimAssigned(id, encoded[i])
		if first != nil {
			o.splits.Restore(splittime.Split{ID: id, Watermark: *first})
		}
	}
	if err := o.resumeSplits(); err != nil {
		return err
	}
	if err := add(); err != nil {
		return o.Fail(err)
	}
	return nil
}

// addSplit makes a split take part in the source's watermark.
func (o *sourceOp) addSplit(id string) {
	o.announce.add(id, o.shared.wait == frontier.ForInput)
	o.endWait()
	o.shared.hasRead = true
	o.causes.addSplit(o.Context)
	o.splits.Add(id)
	o.check.add(id)
}

func (o *sourceOp) Event(e stage.SourceEvent) error {
	o.shared.seq = max(o.shared.seq, e.Seq)
	o.announce.event(e)
	if e.Wait == frontier.ForAssignment {
		o.awaitAssignment()
	}
	var err error
	switch {
	case e.Splits != nil:
		if len(e.Splits) == 0 {
			o.unassigned(e.Wait)
			return o.assignNothing()
		}
		return o.addSplits(e.Splits, e.FirstWatermark)
	case e.FirstSplitsAssigned:
		o.applyTimes()
	case e.NoMoreSplits:
		o.check.noMore = true
		err = o.reader.NoMoreSplits()
	default:
		err = o.reader.HandleEvent(e.Custom)
	}
	if err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *sourceOp) Poll() (connector.Status, bool, error) {
	st, forward, err := o.poll()
	if err == nil && !o.Pending() {
		err = o.announce.afterPoll(st)
	}
	if st == connector.End && err == nil {
		misuse.Warn(o.host.ctx, o.check.ended())
	}
	if st == connector.End {
		o.align.leave()
		o.shared.leave()
		o.load.finish(o.Context)
	}
	return st, forward, err
}

func (o *sourceOp) poll() (connector.Status, bool, error) {
	if o.shared.awaitsEnumerator {
		return connector.Nothing, true, nil
	}
	// The report precedes the next records, or their watermark would depend on the size of a batch.
	if o.shared.owesReport() {
		return connector.More, true, nil
	}
	if o.rest.Len() > 0 {
		return o.pass(o.status)
	}
	if held, err := o.isHeld(); held || err != nil {
		return connector.Nothing, false, err
	}
	o.reader.Reset()
	o.reader.Limit(o.Context.Pacer.PollLimit())
	o.EnterUserCode()
	begin := o.clock.now()
	o.host.bad.Begin()
	st, err := o.reader.poll()
	end := o.clock.now()
	if err := o.host.bad.End(err); err != nil {
		return st, false, o.Fail(err)
	}
	for _, id := range o.reader.OpenedSplits() {
		o.addSplit(id)
		o.claimTime(id)
	}
	n := o.reader.vals.Len
	o.check.polled(o.host.ctx, o.reader, n)
	o.clock.add(begin, end, n == 0 && st != connector.More)
	o.readUntil.polled(st, n)
	st = o.hold.polled(st, n)
	if n == 0 {
		o.LeaveUserCode()
		forward := o.finishSplits()
		return st, forward, nil
	}
	if len(*o.reader.times) != n {
		return st, false, o.Fail(errTimestamps(n, len(*o.reader.times)))
	}
	o.cost.Observe(o.Context.Pacer, n, end-begin)
	if err := o.assignTimes(); err != nil || o.rest.Len() == 0 {
		o.LeaveUserCode()
		return st, o.finishSplits(), err
	}
	o.checkRestoredTime(o.reader.SplitID(), o.rest.Times)
	checkTimeUnit(o.Context, o.factory.strategy, o.rest.Times)
	if wait := o.queue.redelivery; wait != nil {
		wait.observe(o.rest.Times, o.splits.Watermark())
	}
	return o.pass(st)
}

// pass emits the records up to the point at which the split's watermark must be forwarded.
func (o *sourceOp) pass(st connector.Status) (connector.Status, bool, error) {
	n, forward := o.rest.Len(), false
	o.active()
	o.progress.noteBatch(o.Context)
	if err := o.announce.beforeBatch(o.reader.SplitID()); err != nil {
		return st, false, err
	}
	o.EnterUserCode() // the watermark generator
	if o.strategy.Generates() {
		now := o.Context.Now()
		step := o.splits.OnStamped(o.reader.SplitID(), o.rest.Vals, o.rest.Times, o.sourceTimes.last(n), now)
		o.causes.observe(o.Context, o.splits, now)
		n, forward = step.Taken, step.Forward
	}
	o.LeaveUserCode()
	records := o.factory.records
	err := o.Main.Pass(records.Sub(o.rest.Vals, 0, n), o.rest.Times[:n], &o.origin)
	o.Context.Pacer.Handled(n)
	o.rest.Vals, o.rest.Times = records.Sub(o.rest.Vals, n, o.rest.Len()), o.rest.Times[n:]
	o.origin.passed += n
	o.status = st
	if o.queue.stop != nil {
		o.queue.stop.noteRead(o.clock.now(), n)
	}
	if o.rest.Len() > 0 {
		return connector.More, forward, err
	}
	return st, o.finishSplits() || forward, err
}

func (o *sourceOp) finishSplits() bool {
	ids := o.reader.FinishedSplits()
	for _, id := range ids {
		o.splits.Release(id)
		o.check.finish(id)
		o.announce.finish(id)
		delete(o.restored.claimed, id)
		delete(o.restored.resumed, id)
		o.Context.Metrics.DropGauges(id)
	}
	return len(ids) > 0
}

func (o *sourceOp) Watermark(now int64, backPressured bool) (int64, bool) {
	if o.strategy.Excluded {
		return watermark.End, false
	}
	o.EnterUserCode() // the reader's CaughtUp and the watermark generators
	reading := !o.hold.heldAll() && !o.align.wasHeld
	o.splits.Tick(o.clock.polled.Milliseconds(), reading && !backPressured)
	if o.shared.wallLag > 0 {
		o.splits.FollowWallClock(o.Context.Now())
	}
	if !o.Pending() {
		releaseAhead(o.Context, o.splits, &o.clock, o.Context.ScheduledRun && !o.load.behind)
	}
	o.splits.Advance()
	o.LeaveUserCode()
	if !o.warnedNoSplits && o.splits.Waiting() >= time.Minute {
		o.warnedNoSplits = true
		o.Context.Logger.Warn("a reader without splits holds back event time; if it is to get no split, its enumerator must call Assign without splits, or NoMoreSplits")
	}
	o.ahead.publish(o.Context, o.splits)
	o.warnIfStanding()
	wm, idle := o.shared.advance(o.splits, o.timeLimit(reading))
	o.noteWatermark(wm)
	own, ownIdle := o.alignedTime()
	o.align.report(now, own, wm, ownIdle)
	o.checkTimeCaughtUp()
	return wm, idle
}

// Released implements stage.Source.
func (o *sourceOp) Released() (int64, bool) {
	wm := o.Context.Frontier.Announced()
	if wm <= o.shared.emitted {
		return 0, false
	}
	o.shared.emitted = wm
	o.noteWatermark(wm)
	return wm, true
}

// noteWatermark is called before a watermark is passed on.
func (o *sourceOp) noteWatermark(wm int64) {
	// A subtask also gets new watermarks without a generator, as when it follows other subtasks or the clock.
	o.progress.noteWatermark(o.Context, o.splits.Advanced() || wm > o.restored.highest)
}

func (o *sourceOp) Pending() bool { return o.rest.Len() > 0 }

func (o *sourceOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	p, err := o.factory.snapshotSplits(o.host.ctx, o.reader.untypedReader, b.ID, o.host.bad.End)
	if err != nil {
		return stage.Part{}, o.Fail(err)
	}
	if o.strategy.Generates() {
		p.EventTime = o.saveTimes()
	}
	// A bounded source ends again after a restore, and its load includes the results of that end.
	p.Loaded = o.load.done && !o.factory.Bounded() && !o.factory.abilities().MayReload()
	p.LoadedOnce = !p.Loaded && (o.load.done || o.Context.LoadedBeforeRestore())
	return p, nil
}

func (o *sourceOp) CheckpointComplete(id int64) error {
	if err := o.reader.CheckpointComplete(id); err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *sourceOp) Close() error {
	o.align.leave()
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
