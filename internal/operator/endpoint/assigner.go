package endpoint

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/watermark"
)

// Assigner is the stage.Factory of stream.AssignEventTime.
type Assigner struct {
	Records  *erased.Type
	Strategy *splittime.Strategy
	// getsSourceTimes is the result of that function for the node.
	getsSourceTimes bool
}

// Describe makes n, which has its inputs, the node of the assigner. It returns what is wrong with the strategy.
func (a *Assigner) Describe(n *graph.Node) error {
	n.Stateful, n.Body = true, a
	a.getsSourceTimes = getsSourceTimes(n)
	unbounded := slices.ContainsFunc(n.Sources(), func(s *graph.Node) bool { return !s.Body.(stage.SourceFactory).Bounded() })
	describeStrategy(n, a.Strategy, !unbounded)
	// A subtask that reads one producer receives the records in that producer's order.
	if n.Parallelism == 0 && len(n.Inputs) == 1 && n.Inputs[0].Partition == graph.Forward {
		n.Parallelism = n.Inputs[0].From.Parallelism
	}
	if a.Strategy.Alignment.Group != "" {
		return errors.New("Align pauses splits, which only a source can do: remove it, or pass the strategy to stream.From") //nolint:staticcheck // Align is a name.
	}
	return a.Strategy.Err
}

// NewOperator implements stage.Factory.
func (a *Assigner) NewOperator() stage.Operator {
	o := &assignerOp{Base: operator.Base{Main: stage.NewEmitter(a.Records)}, strategy: a.Strategy}
	o.stamper = stamper{op: &o.Base, strategy: a.Strategy}
	if a.getsSourceTimes {
		o.stamper.source = &o.sourceTimes
	}
	o.rows.Layout = &stage.Layout{Records: a.Records}
	o.In[0].Receive = o.receive
	return o
}

// inputSplit is the id of the split that stands for the whole input of an assigner's subtask. Snapshots store it.
const inputSplit = "input"

// assignerOp applies a watermark strategy to the records of its input.
type assignerOp struct {
	operator.Base
	strategy *splittime.Strategy
	stamper  stamper
	// splits makes the watermarks. whole tracks the input as one split, for what applies to the subtask: its idle status,
	// and the watermarks from a restore and from the wall clock.
	splits    inputSplits
	whole     *splittime.Tracker
	discovery discoveryLimit
	forward   func(wm int64) error
	clock     pollClock
	ahead     aheadCount
	// rows holds the current batch with its new times, and kept is the buffer of the stamper.
	rows stage.Rows
	kept []int
	// sourceTimes belongs to rows.
	sourceTimes sourceTimes
	// idle is the status that the stage has last been given.
	idle bool
	// rests is the argument of setResting.
	rests bool
	// inputWatermark and inputIdle are the last arguments of Watermark.
	inputWatermark int64
	inputIdle      bool
	// overtaken is true if the input has moved on while the subtask was idle by its own timeout.
	overtaken bool
	progress  progress
	causes    lateCauses
	lag       assignerLag
	// waiting is true until wait has the whole time before the end of a scheduled run's backlog.
	waiting bool
	wait    backlogWait
	// lost is why no watermark was restored, until warnIfStanding has nothing more to do. Otherwise it is "".
	lost string
	// awaitsFirst is true from a restore until the first record. resumed is then the restored watermark, or None.
	awaitsFirst bool
	resumed     int64
	behind      behindCheck
	// highest is the highest watermark that any subtask had before a restore, or None.
	highest int64
}

var _ stage.TimeAssigner = (*assignerOp)(nil)

func (o *assignerOp) OnForward(f func(wm int64) error) { o.forward = f }

func (o *assignerOp) Open(c *stage.Context) error {
	if err := o.Base.Open(c); err != nil {
		return err
	}
	if c.Batch {
		o.strategy = o.strategy.TimestampsOnly()
	}
	o.inputWatermark = watermark.None
	o.lag.newest = watermark.None
	o.highest = watermark.None
	o.waiting = c.ScheduledRun
	o.clock = newPollClock(c.WatermarkInterval)
	o.openSplits()
	if c.Restore != nil && o.strategy.Generates() {
		o.restore(c.Restore)
	}
	return nil
}

func (o *assignerOp) receive(in *stage.Rows) error {
	o.CountIn(in.Len())
	o.EnterUserCode() // the timestamp function
	vals, times, err := o.stamp(in)
	if err != nil {
		return err
	}
	o.LeaveUserCode()
	checkTimeUnit(o.Context, o.stamper.strategy, times)
	if !o.strategy.Generates() {
		return o.Main.Pass(vals, times, nil)
	}
	if vals.Len > 0 {
		o.checkRestoredTime(times)
	}
	o.overtaken = false
	o.setResting(false)
	o.lag.observe(in.Times)
	records := o.rows.Layout.Records
	for from := 0; from < vals.Len; {
		n, err := o.pass(records.Sub(vals, from, vals.Len), times[from:])
		if err != nil {
			return err
		}
		from += n
	}
	return nil
}

// stamp returns the records of a batch that are not diverted, with their new times. It does not change the batch.
func (o *assignerOp) stamp(in *stage.Rows) (vals erased.Slice, times []int64, err error) {
	b := &o.rows
	b.Times = append(b.Times[:0], in.Times...)
	if o.Context.Diverts() { // The stamper then moves records.
		b.Vals.Len = 0
		for i := range in.Len() {
			b.Layout.Records.Append(&b.Vals, in.Val(i))
		}
	} else {
		b.Vals = in.Vals
	}
	o.kept, err = o.stamper.stamp(b, o.kept[:0])
	return b.Vals, b.Times, err
}

// pass emits the records up to the point at which the watermark must be forwarded, and returns their number.
func (o *assignerOp) pass(vals erased.Slice, times []int64) (n int, err error) {
	o.EnterUserCode() // the watermark generator
	now := o.Context.Now()
	step := o.splits.onBatch(vals, times, o.sourceTimes.last(vals.Len), now)
	n = step.Taken
	vals = o.rows.Layout.Records.Sub(vals, 0, n)
	woke := o.whole.OnBatch(inputSplit, vals, times[:n], now).Forward
	forward := step.Forward || woke
	wm := watermark.None
	if forward {
		wm = o.advance()
	}
	o.LeaveUserCode()
	if o.idle {
		o.idle = false
		if err := o.forward(watermark.None); err != nil {
			return 0, err
		}
	}
	o.progress.noteBatch(o.Context)
	o.progress.noteWatermark(o.Context, o.advanced())
	o.causes.observe(o.Context, o.splits.Tracker, now)
	if err := o.Main.Pass(vals, times[:n], nil); err != nil || !forward {
		return n, err
	}
	return n, o.forward(wm)
}

// advance asks the generators, and returns the watermark of the subtask.
func (o *assignerOp) advance() int64 {
	o.whole.Advance()
	released := o.discovery.release(o.splits.advance(), o.Context.Now())
	return max(released, o.whole.Watermark())
}

// advanced reports whether records or the wall clock have raised a watermark in this run.
func (o *assignerOp) advanced() bool {
	return o.splits.Advanced() || o.splits.spareAdvanced || o.whole.Advanced()
}

// Watermark implements stage.TimeAssigner. An idle input makes the subtask idle, so that a source subtask without splits
// holds nothing back here either.
func (o *assignerOp) Watermark(input int64, inputIdle, reading bool) (wm int64, idle bool) {
	if o.strategy.Excluded {
		return watermark.End, false
	}
	c := o.Context
	o.followInput(input, inputIdle)
	o.EnterUserCode() // the watermark generator
	quiet := o.quietClock()
	o.splits.Tick(quiet, reading)
	o.whole.Tick(quiet, reading)
	passedOver := o.followClock()
	if o.rests && !o.idle && !inputIdle {
		o.splits.reached = c.TimeOrigin().Resting.AtLeast(o.splits.reached)
	}
	reached := o.splits.reached
	releaseAhead(c, o.splits.Tracker, &o.clock, c.ScheduledRun && c.BacklogReceived())
	wm = o.advance()
	o.LeaveUserCode()
	idleWithInput := inputIdle && o.strategy.WallLag == 0
	o.idle = o.whole.Idle() || idleWithInput || passedOver
	// A generator that follows a clock always has a watermark that waits.
	awaitsDiscovery := o.discovery.withholds() && !o.splits.spareAdvanced
	releasesAhead := o.splits.HasAhead() && o.splits.reached > reached
	if awaitsDiscovery || releasesAhead { // Later operators ignore the watermark of an idle subtask.
		o.idle = false
	}
	o.setResting(o.splits.announced && o.splits.Len() == 0)
	if o.rests && o.idle && !o.splits.spareAdvanced {
		c.TimeOrigin().Resting.Raise(o.discovery.released)
	}
	o.progress.noteWatermark(c, o.advanced())
	o.lag.update(c, max(wm, o.splits.reached), o.idle, inputIdle)
	o.ahead.publish(c, o.splits.Tracker)
	publishSlowest(c.Metrics, stage.SlowestSplit{ID: o.splits.slowest(), Watermark: wm, AwaitsDiscovery: awaitsDiscovery}, !o.idle)
	o.warnIfStanding()
	return wm, o.idle
}

// followInput wakes the subtask up with its input, before the first record, if only a pause of that input has made it
// idle. A subtask whose last record came at 09:00, and which was ignored all afternoon, holds nothing the next morning.
func (o *assignerOp) followInput(wm int64, idle bool) {
	switch {
	case idle, o.overtaken, !o.whole.Idle():
	case o.inputIdle:
		o.whole.Restore(splittime.Split{ID: inputSplit, Watermark: watermark.None})
	case o.inputWatermark != watermark.None: // The first watermark may be a restored one.
		o.overtaken = wm > o.inputWatermark
	}
	o.inputWatermark = wm
	o.inputIdle = idle
}

// quietClock returns the time in milliseconds on which the idle timeout runs. A harness has only its virtual clock.
func (o *assignerOp) quietClock() int64 {
	if o.Context.Stepped {
		return o.Context.Now()
	}
	now := o.clock.now()
	o.clock.add(now, now, true) // A record would have woken the stage.
	o.withholdWait(o.clock.polled)
	return (o.clock.polled - o.wait.withheld).Milliseconds()
}

func (o *assignerOp) EndInput() error {
	o.ahead.publish(o.Context, o.splits.Tracker)
	o.Context.Metrics.Slowest.Store(nil)
	return nil
}
