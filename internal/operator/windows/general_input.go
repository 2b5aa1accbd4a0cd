package windows

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/windows/general"
)

// input is one input of a generalOp. It implements general.Input for the current record.
type input struct {
	op    *generalOp
	index int
	// store adds a record to a row. It must not keep or change *v, which belongs to the batch.
	store func(row int, v erased.Ref) error
	// shortcutLoop, unless it is nil, replaces loop while the engine has a shortcut.
	shortcutLoop func(*input, *stage.Rows) error
	drops        drops
	// gapOf is nil unless each record has its own gap.
	gapOf   func(any) time.Duration
	gap     int64
	records *erased.Type
	record  erased.Ref

	// The following fields are nil unless the windows are custom.
	function *windowkind.Function
	// windows has the result of Function.Fill for the current batch, and assignedAt the times for which it was called.
	windows    []windowkind.Span
	assignedAt []int64
	// clock backs assignedAt in processing time.
	clock []int64
}

// addInput appends the next input.
func (o *generalOp) addInput(store func(row int, v erased.Ref) error) *input {
	kind := o.spec.Windows.Spec()
	in := &input{op: o, index: len(o.inputs), store: store, gap: kind.Gap, function: kind.Function}
	in.records = o.spec.call.In[in.index].Records
	in.gapOf, _ = kind.GapOf.(func(any) time.Duration)
	o.inputs = append(o.inputs, in)
	return in
}

// AddTo implements general.Input.
func (in *input) AddTo(row int) error { return in.store(row, in.record) }

// Record implements general.Input.
func (in *input) Record() any { return in.records.Pointer(in.record) }

// receive handles a batch. The overdue timers of all its keys fire first, because even a record after the
// watermark can touch a session that has ended, or reach a trigger.
func (in *input) receive(rows *stage.Rows) error {
	o, loop := in.op, (*input).loop
	o.readClock()
	if in.function != nil {
		in.assign(rows)
	}
	reportReopening(&o.Keyed, &o.engine.Expiry, rows, in.windows)
	o.Observe(rows.Times)
	if err := o.BeginBatch(rows, o.earliestTimes(rows.Len())); err != nil {
		return err
	}
	if in.shortcutLoop != nil && o.engine.HasShortcut() {
		loop = in.shortcutLoop
	}
	if err := loop(in, rows); err != nil {
		return o.FailKey(err)
	}
	o.EndBatch()
	return o.Main.Err()
}

func (in *input) loop(rows *stage.Rows) (err error) {
	o, engine := in.op, in.op.engine
	if o.latest != nil {
		return o.latest.loop(&o.base, rows, in.add)
	}
	shortcut := engine.HasShortcut()
	for i := 0; i < rows.Len() && err == nil; i++ {
		o.Tick(i)
		o.Seek(i)
		if shortcut && general.Fits(engine.Shortcut(rows.Times[i]), in.windows, i) {
			err = in.store(engine.LastRow(), rows.Val(i))
		} else {
			err = in.add(rows, i)
		}
	}
	return err
}

// add handles the record i of a batch, whose key is current.
func (in *input) add(rows *stage.Rows, i int) error {
	o, ts, gap := in.op, rows.Times[i], in.gap
	o.key, in.record = rows.Key(i), rows.Val(i)
	if in.function != nil {
		return in.addToCustom(i, ts)
	}
	if in.gapOf != nil {
		gap = 0
		err := o.Context.Try(func() error {
			d := in.gapOf(in.Record())
			if gap = d.Milliseconds(); gap <= 0 {
				return fmt.Errorf("the gap function of SessionBy returns %v; a gap must be at least a millisecond", d)
			}
			return nil
		})
		if err != nil || gap <= 0 { // Without an error, the record is diverted.
			return err
		}
	}
	outcome, err := o.engine.Add(in, ts, gap)
	switch {
	case err != nil:
		return withTimeRemedy(err)
	case outcome == general.Late:
		in.drops.late.Add(in.record, ts, o.Watermark)
	case outcome == general.InNoWindow:
		in.drops.inNoWindow(ts)
	}
	return nil
}
