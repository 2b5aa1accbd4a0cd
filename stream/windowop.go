package stream

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// windowHost is the part of a windowOp that does not depend on the type of the key.
type windowHost struct {
	spec   *windowSpec
	engine *windowing.Engine
	states operator.States
	sides  operator.Sides
	// op is the *windowOp. It is nil while the job is built.
	op any

	// A windowBinder sets the following fields. main and emitters belong to outputs.
	contents windowing.Contents
	outputs  windowOutputs
	main     windowEmitter
	emitters map[string]operator.Side
	inputs   []windowReceiver

	// earliest is a slice of math.MinInt64.
	earliest []int64
	end      windowEnd
	// finished is true once the windows have handled the end of the input.
	finished bool
	// unfired reports the records that are in no result of their window.
	unfired *health.Drops
}

// windowOutputs is an operator.Outputs without its type.
type windowOutputs interface {
	Connect(tag string, receiver any) error
	Flush() error
}

// windowEmitter is a stage.Emitter without its type.
type windowEmitter interface {
	CountInto(n *atomic.Int64)
	Err() error
}

// newWindowOutputs creates the outputs of the host's operator and returns the main output.
func newWindowOutputs[Out any](h *windowHost) *stage.Emitter[Out] {
	out := operator.NewOutputs[Out](h.sides)
	h.outputs, h.main, h.emitters = &out, out.Main, out.Sides
	return out.Main
}

// windowReceiver is a stage.KeyedReceiver without its types.
type windowReceiver interface{ Open(c *stage.Context) }

// windowOp is the operator of all windows that aggregateOp does not run.
type windowOp[K comparable] struct {
	operator.Keyed[K]
	host *windowHost
	// key is the current key.
	key K
}

// newWindowFactory returns the factory of a windowOp.
func newWindowFactory[K comparable](s *windowSpec, bind windowBinder) *operator.Factory {
	return operator.NewKeyedFactory(s.states(bind), func(sides operator.Sides) operator.KeyedOperator[K] {
		o := &windowOp[K]{}
		o.host, _ = s.newHost(o, s.registry.Bind(&o.Cursor), &o.Cursor, sides, bind) // states has checked it.
		return o
	})
}

func (o *windowOp[K]) Input() any                       { return o.host.inputs[0] }
func (o *windowOp[K]) Connect(tag string, to any) error { return o.host.outputs.Connect(tag, to) }
func (o *windowOp[K]) Flush() error                     { return o.host.outputs.Flush() }

// SecondInput implements stage.TwoInput. The stage calls it only if the node has a second input.
func (o *windowOp[K]) SecondInput() any { return o.host.inputs[1] }

func (o *windowOp[K]) Open(c *stage.Context) error {
	h := o.host
	h.engine.Bind(o, h.contents, &o.Watermark, c.Restore != nil)
	if c.Restore != nil {
		h.engine.Expiry.Expiry = c.Restore.Expiry
	}
	h.engine.Batch, h.unfired = c.Batch, health.DropsOf(c.Context, health.Skipped)
	h.main.CountInto(&c.Metrics.RecordsOut)
	for _, in := range h.inputs {
		in.Open(c)
	}
	err := o.OpenKeyed(c, operator.KeyedConfig[K]{States: h.states, OnTimer: o.onTimer, Windowed: true})
	h.engine.Sent = o.Watermark // The windows downstream restore their watermark too.
	if stored, changed := o.ChangedDetail(h.engine.Field().Name); err != nil || !changed || !h.engine.NeedsReplan(stored) {
		return err
	}
	h.readClock(c)
	return o.EachKey(func(K) error { return h.engine.Replan() })
}

// Snapshot implements stage.Operator. The kit stores no watermark without event timers or during the
// final advance, but results that are raised above the watermark need it until the input has ended.
func (o *windowOp[K]) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.Keyed.Snapshot(b)
	h := o.host
	part.Expiry = h.engine.Expiry.Stored(o.Watermark)
	if sent := h.engine.Sent; part.Watermark == nil && sent > math.MinInt64 && !h.finished && !h.spec.Windows.Spec().EventTime() {
		part.Watermark = &sent
	}
	return part, err
}

// EndInput implements stage.Operator.
func (o *windowOp[K]) EndInput() error {
	h := o.host
	h.finished = true
	if err := o.Keyed.EndInput(); err != nil || !h.engine.OutlivesInput() {
		return err
	}
	err := o.EachKey(func(key K) error {
		o.key = key
		return h.engine.CountRemaining()
	})
	if err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *windowOp[K]) onTimer(key K, domain entry.Domain, at int64) error {
	o.key = key
	if err := o.host.engine.OnTimer(domain, at); err != nil {
		return o.FailKey(err)
	}
	return nil
}

// CountUnfired implements windowing.Host.
func (o *windowOp[K]) CountUnfired(w window.Span, n int64) {
	if n == 0 {
		return
	}
	o.Context.Metrics.Counter("recordsNeverFired").Add(n)
	if o.host.unfired.NeedsExample() {
		o.host.describeUnfired(o.key, w)
	}
	o.host.unfired.Add(n)
}

func (h *windowHost) describeUnfired(key any, w window.Span) {
	records, cause := "records", "the window was removed before its trigger fired for them; use a trigger that also fires at the end of the window"
	if key != (NoKey{}) {
		records = "key " + printable.Value(key)
	}
	switch {
	case w != window.Forever():
		records += fmt.Sprintf(" in window %v", w)
	case h.spec.Trigger == nil:
		cause = "the input ended before the count window was complete; use window.EmitPartialAtEnd to emit such windows"
	default:
		cause = "the input ended before the trigger of the global window fired for them; use a trigger that also fires at the end of the input"
	}
	h.unfired.SetExample(records, cause)
}

// begin starts a batch. The overdue timers of all its keys fire first, because even a record after
// the watermark can touch a session that has ended, or reach a trigger.
func (o *windowOp[K]) begin(keys []K, hashes []uint32, times []int64) error {
	reportReopening(&o.Keyed, &o.host.engine.Expiry, keys, times)
	o.host.readClock(o.Context)
	o.Observe(times)
	return o.BeginBatch(keys, hashes, o.host.earliestTimes(len(keys)))
}

// HoldsFinalWatermark implements stage.EndAware.
func (o *windowOp[K]) HoldsFinalWatermark() (bool, error) { return o.host.end.holds(o.Context), nil }

// InputsEnded implements stage.EndAware.
func (o *windowOp[K]) InputsEnded() { o.host.end.ended = true }

// Announce implements stage.Interruptible.
func (o *windowOp[K]) Announce(wm int64) {
	if !o.host.end.hides(wm) {
		o.Keyed.Announce(wm)
	}
}

// Advance implements stage.Operator.
func (o *windowOp[K]) Advance(wm int64, budget int) (more bool, err error) {
	h := o.host
	if h.end.hides(wm) {
		return false, nil
	}
	h.readClock(o.Context)
	more, err = o.Keyed.Advance(wm, budget)
	if spec := h.spec.Windows.Spec(); !more && err == nil && wm == math.MaxInt64 && spec.Processing && spec.Partial {
		more, err = o.ProcessingTime(math.MaxInt64, budget)
	}
	if !more && wm < math.MaxInt64 {
		h.engine.Sent = max(h.engine.Sent, wm) // Restarted sources send lower watermarks.
	}
	return more, err
}

// ProcessingTime implements stage.Operator.
func (o *windowOp[K]) ProcessingTime(now int64, budget int) (more bool, err error) {
	if e := o.host.engine; now == math.MaxInt64 {
		e.Flushing = true
	} else {
		e.Now = max(e.Now, now)
	}
	return o.Keyed.ProcessingTime(now, budget)
}

func (h *windowHost) readClock(c *stage.Context) { h.engine.Now = max(h.engine.Now, c.Now()) }

func (h *windowHost) earliestTimes(n int) []int64 {
	if len(h.earliest) < n {
		h.earliest = slices.Repeat([]int64{math.MinInt64}, 2*n)
	}
	return h.earliest[:n]
}

// windowInput is one input of a windowOp. It implements windowing.Input for the current record.
type windowInput[K comparable, In any] struct {
	op    *windowOp[K]
	index int
	// store adds a record to a row. It must not keep or change *v, which belongs to the batch.
	store func(row int, v *In) error
	// late is nil without a side output for late records.
	late  *stage.Emitter[In]
	drops windowDrops
	// gapOf is nil unless each record has its own gap.
	gapOf  func(In) time.Duration
	gap    int64
	record *In
}

// newWindowInput returns the next input of the host's operator.
func newWindowInput[K comparable, In any](h *windowHost, store func(row int, v *In) error) *windowInput[K, In] {
	spec := h.spec.Windows.Spec()
	in := &windowInput[K, In]{index: len(h.inputs), store: store, gap: spec.Gap}
	in.op, _ = h.op.(*windowOp[K])
	in.gapOf, _ = spec.GapOf.(func(In) time.Duration)
	in.late, _ = h.emitters[h.spec.lateTags[in.index]].(*stage.Emitter[In])
	return in
}

func (in *windowInput[K, In]) Open(c *stage.Context) {
	in.drops = newWindowDrops(c, in.late != nil && in.late.Connected())
	if len(in.op.host.inputs) == 2 {
		in.drops.lateOption = lateInputOptions[in.index]
	}
}

// AddTo implements windowing.Input.
func (in *windowInput[K, In]) AddTo(row int) error { return in.store(row, in.record) }

// Record implements windowing.Input.
func (in *windowInput[K, In]) Record() any { return in.record }

// ReceiveKeyed implements stage.KeyedReceiver.
func (in *windowInput[K, In]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	o := in.op
	if err := o.begin(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	engine := o.host.engine
	shortcut := engine.HasShortcut()
	for i := range b.Vals {
		o.Tick(i)
		o.Seek(i)
		if !shortcut || engine.Shortcut(b.Times[i]) == nil {
			if err := in.add(b, i); err != nil {
				return err
			}
		} else if err := in.store(engine.LastRow(), &b.Vals[i]); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	return o.host.main.Err()
}

// add handles the record i of a batch, whose key is current.
func (in *windowInput[K, In]) add(b *stage.KeyedRows[K, In], i int) error {
	o, ts, gap := in.op, b.Times[i], in.gap
	o.key, in.record = b.Keys[i], &b.Vals[i]
	if in.gapOf != nil {
		gap = 0
		err := o.Context.Try(func() error {
			d := in.gapOf(b.Vals[i])
			if gap = d.Milliseconds(); gap <= 0 {
				return fmt.Errorf("the gap function of SessionBy returns %v; a gap must be at least a millisecond", d)
			}
			return nil
		})
		if err != nil {
			return o.FailKey(err)
		}
		if gap <= 0 { // The record is diverted.
			return nil
		}
	}
	outcome, err := o.host.engine.Add(in, ts, gap)
	switch {
	case err != nil:
		return o.FailKey(withWindowTimeRemedy(err))
	case outcome == windowing.Late:
		o.Context.Metrics.Late.Add(1)
		if in.drops.late.NeedsExample() {
			in.drops.describeLate(o.key, ts, o.Watermark)
		}
		if in.drops.late.Add(1); in.late != nil {
			in.late.Emit(b.Vals[i], ts)
		}
	case outcome == windowing.InNoWindow:
		o.Context.Metrics.Counter("recordsInNoWindow").Add(1)
		if in.drops.skipped.NeedsExample() {
			in.drops.describeGap(o.key, ts)
		}
		in.drops.skipped.Add(1)
	}
	return nil
}
