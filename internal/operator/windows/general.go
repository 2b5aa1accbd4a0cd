package windows

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/operator/windows/inputend"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// generalOp is the operator of all windows that paneOp does not run.
type generalOp struct {
	base
	// pairs is nil unless the operator is a window join.
	pairs  *operator.Pairs
	bind   binder
	engine *general.Engine
	// bind sets contents and inputs.
	contents general.Contents
	inputs   []*input

	// key is the key of the record that the engine is adding, or of the timer that fires.
	key erased.Ref
	// earliest is a slice of math.MinInt64.
	earliest []int64
	end      inputend.Progress
	// finished is true once the windows have handled the end of the input.
	finished bool
}

// binder creates the contents of the windows in one subtask, and declares their states.
type binder func(o *generalOp)

func (o *generalOp) DeclareStates(r *state.Registry) (_ operator.States, err error) {
	if !o.spec.call.Valid() {
		return operator.States{}, nil
	}
	o.beginStates(r)
	s := o.spec
	if o.engine, err = general.New(&s.Config, r, &o.Cursor); err != nil {
		return operator.States{}, err
	}
	o.bind(o)
	o.declareLastRecords()
	o.OnTimer, o.Expiry = o.onTimer, &o.engine.Expiry.Expiry
	o.end = inputend.Progress{EventTime: s.Windows.Spec().EventTime(), Untimed: s.untimed}
	if c := o.Context; c != nil {
		o.engine.Bind(o, o.contents, &o.Watermark, c.Restore != nil)
		o.engine.Batch = c.Batch
		if c.Restore != nil {
			o.engine.Expiry.Expiry = c.Restore.Expiry
		}
		for i, in := range o.inputs {
			o.In[i].Receive, in.drops = in.receive, s.newDrops(&o.Keyed, i)
		}
	}
	return o.finishStates(r, o.engine.Field(), o.engine.Domains()...)
}

func (o *generalOp) Open(c *stage.Context) error {
	if err := o.base.Open(c); err != nil {
		return err
	}
	if o.pairs != nil {
		o.CountPairs(o.pairs, o.end.EventTime)
	}
	o.engine.Sent = o.Watermark // The windows downstream restore their watermark too.
	switch stored, changed := o.ChangedDetail(o.engine.Field().Name); {
	case changed && o.engine.NeedsReplan(stored):
		o.readClock()
		return o.EachKey(func(erased.Ref) error { return o.engine.Replan() })
	case changed && o.engine.NeedsEndTimers(stored):
		at := connector.NoTimestamp
		if c.Restore.MaxEventTime != nil {
			at = *c.Restore.MaxEventTime
		}
		return o.EachKey(func(erased.Ref) error { return o.engine.SetEndTimer(at) })
	}
	return nil
}

// Snapshot implements stage.Operator. The kit stores no watermark without event timers or during the
// final advance, but results that are raised above the watermark need it until the input has ended.
func (o *generalOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	part, err := o.base.Snapshot(b)
	part.Expiry = o.engine.Expiry.Stored(o.Watermark)
	if sent := o.engine.Sent; part.Watermark == nil && sent > math.MinInt64 && !o.finished && !o.spec.Windows.Spec().EventTime() {
		part.Watermark = &sent
	}
	return part, err
}

// EndInput implements stage.Operator.
func (o *generalOp) EndInput() error {
	o.finished = true
	if err := o.base.EndInput(); err != nil || !o.engine.OutlivesInput() {
		return err
	}
	err := o.EachKey(func(key erased.Ref) error {
		o.key = key
		return o.engine.CountRemaining()
	})
	if err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *generalOp) onTimer(key erased.Ref, domain entry.Domain, at int64) (err error) {
	o.key = key
	if err := o.engine.OnTimer(domain, at); err != nil {
		return o.FailKey(err)
	}
	if o.retractor == nil || domain != entry.EventTime {
		return nil
	}
	var next int64
	if o.retractor.sessions {
		next, err = o.retractor.retractOutgrown(at, o.engine.HasRowEnding(at+1))
	} else {
		next, err = o.retractor.expire(at)
	}
	if err != nil {
		return o.FailKey(err)
	}
	o.engine.WakeAt(next)
	return nil
}

// CountUnfired implements general.Host.
func (o *generalOp) CountUnfired(w window.Span, n int64) {
	o.inputs[0].drops.unfired.Add(n, func() (string, string) { return o.describeUnfired(w) })
}

// otherTriggerNote follows the advice to replace a trigger, which a restore refuses.
const otherTriggerNote = ", such as window.EarlyProcessingTime, and start with --fresh"

func (o *generalOp) describeUnfired(w window.Span) (records, cause string) {
	records, cause = "records", "the window was removed before its trigger fired for them; use a trigger that also fires at the end of the window"+otherTriggerNote
	if !operator.IsNoKey(o.CurrentKey()) {
		records = "key " + o.Context.ShowKey(o.CurrentKey())
	}
	switch {
	case w != window.Forever():
		records += fmt.Sprintf(" in window %v", w)
	case o.spec.Trigger == nil:
		cause = "the input ended before the count window was complete; use window.EmitPartialAtEnd to emit such windows"
	default:
		cause = "the input ended before the trigger of the global window fired for them; use a trigger that also fires at the end of the input" + otherTriggerNote
	}
	return records, cause
}

// HoldsFinalWatermark implements stage.EndAware.
func (o *generalOp) HoldsFinalWatermark() (bool, error) { return o.end.Holds(o.Context), nil }

// InputsEnded implements stage.EndAware.
func (o *generalOp) InputsEnded() { o.end.Ended = true }

// Announce implements stage.Interruptible.
func (o *generalOp) Announce(wm int64) {
	if !o.end.Hides(wm) {
		o.Keyed.Announce(wm)
	}
}

// Advance implements stage.Operator.
func (o *generalOp) Advance(wm int64, budget int) (more bool, err error) {
	if o.end.Hides(wm) {
		return false, nil
	}
	o.readClock()
	more, err = o.Keyed.Advance(wm, budget)
	reachedEnd := !more && err == nil && wm == math.MaxInt64
	if reachedEnd && o.spec.Windows.Spec().Processing {
		more, err = o.ProcessingTime(math.MaxInt64, budget)
	}
	if !more && wm < math.MaxInt64 {
		o.engine.Sent = max(o.engine.Sent, wm) // Restarted sources send lower watermarks.
	}
	return more, err
}

// ProcessingTime implements stage.Operator.
func (o *generalOp) ProcessingTime(now int64, budget int) (more bool, err error) {
	e := o.engine
	if now == math.MaxInt64 {
		e.Flushing = true
	} else {
		e.Now = max(e.Now, now)
	}
	return o.Keyed.ProcessingTime(now, budget)
}

func (o *generalOp) readClock() { o.engine.Now = max(o.engine.Now, o.Context.Now()) }

func (o *generalOp) earliestTimes(n int) []int64 {
	if len(o.earliest) < n {
		o.earliest = slices.Repeat([]int64{math.MinInt64}, 2*n)
	}
	return o.earliest[:n]
}
