package windows

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/window"
)

// This file connects a generalOp to custom windows, which are those of window.By.

// lastRecordStates names the state of general.LastRecords for each input.
var lastRecordStates = [2]string{"last records", "last records of second"}

// keepLastRecords makes custom windows store the records from which empty windows follow. types has those of the inputs.
func (s *spec) keepLastRecords(types ...declare.Storable) {
	c := s.call
	if s.EmptyFor == 0 || s.Windows.Spec().Function == nil {
		return
	}
	for i, t := range types {
		s.lastRecords = append(s.lastRecords, c.Store(t))
		if s.Incremental { // The other operators check their records anyway.
			c.CheckStorable(i, t.Type)
		}
	}
}

// declareLastRecords declares the states for keepLastRecords.
func (o *generalOp) declareLastRecords() {
	for i, t := range o.spec.lastRecords {
		byEnd := cell.NewMap[int64]((*cell.Registry)(o.Registry), lastRecordStates[i], t.Type, cell.Collect(t.Options()))
		in := o.inputs[i]
		o.engine.CustomEmpties.AddInput(general.LastRecords{ByEnd: byEnd, Type: in.records, WindowAt: in.windowOfStored})
	}
}

// windowOfStored implements general.LastRecords.WindowAt.
func (in *input) windowOfStored(record erased.Ref, at int64) (w window.Span, err error) {
	stored := stage.Stored{Value: in.records.Pointer(record), EventTime: at}
	err = in.op.Context.TryStored(stored, func() (err error) {
		w, err = in.function.Window(in.records, record, at)
		return err
	})
	return w, err
}

// assign sets windows for a batch.
func (in *input) assign(rows *stage.Rows) {
	n, times := rows.Len(), rows.Times
	if in.op.spec.Windows.Spec().Processing {
		in.clock = slices.Grow(in.clock[:0], n)[:n]
		for i := range in.clock {
			in.clock[i] = in.op.engine.Now
		}
		times = in.clock
	}
	in.windows = slices.Grow(in.windows[:0], n)[:n]
	in.assignedAt = times
	in.function.Fill(in.records, rows.Vals, times, in.windows)
}

// windowOf returns the window of the current record, which has the index i, or the zero Span if it has diverted the
// record.
func (in *input) windowOf(i int) (w window.Span, err error) {
	if in.windows[i] != (windowkind.Span{}) {
		return in.windows[i], nil
	}
	t := in.assignedAt[i]
	if err := in.op.spec.Windows.Check(t); err != nil {
		return w, withTimeRemedy(err)
	}
	err = in.op.Context.Try(func() (err error) {
		w, err = in.function.Window(in.records, in.record, t)
		return err
	})
	return w, err
}

// addToCustom is the rest of add for custom windows. ts is the event time of the record.
func (in *input) addToCustom(i int, ts int64) error {
	o := in.op
	w, err := in.windowOf(i)
	if err != nil || w == (window.Span{}) {
		return err
	}
	if o.latest != nil {
		o.latest.window = w
	}
	outcome, err := o.engine.AddToWindow(in, w, ts)
	if err != nil {
		return err
	}
	if outcome == general.Late {
		in.drops.late.Add(in.record, ts, o.Watermark)
		return nil
	}
	if o.latest != nil && o.latest.left != (window.Span{}) {
		if _, err := o.engine.AddToWindow(departure{in}, o.latest.left, ts); err != nil {
			return err
		}
	}
	if empties := o.engine.CustomEmpties; empties != nil {
		return empties.Note(in.index, in.record, w, in.assignedAt[i])
	}
	return nil
}

// departure is the current record as the window sees it that has lost the replaced record; see stream.LatestBy. It
// adds nothing, but reaches the trigger, and makes a complete window fire again.
type departure struct{ *input }

// AddTo implements general.Input.
func (departure) AddTo(int) error { return nil }
