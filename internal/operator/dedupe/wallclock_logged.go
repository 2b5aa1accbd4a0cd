package dedupe

import "github.com/weirstream/weir/internal/engine/stage"

// On heap, the keys are stored in their order of arrival, and are never looked up as entries.

// recordsPerBarrier is the number of records that a barrier stands for, so that the keys also expire without input. Removing
// their share takes a few milliseconds.
const recordsPerBarrier = 1 << 15

func (o *wallClockOp) trimLogs(records int) error {
	if !o.logged {
		return nil
	}
	if err := o.TrimLogs(records, o.horizon.PassedBefore); err != nil {
		return o.Fail(err)
	}
	return nil
}

func (o *wallClockOp) receiveIntoLogs(b *stage.Rows) error {
	o.moveHorizon()
	// A key that recurs after it has expired must have left its log, or it would get an entry.
	if err := o.trimLogs(b.Len()); err != nil {
		return err
	}
	o.times, o.firsts = b.Times, o.firsts[:0]
	if err := o.Revise(b, o.reviser); err != nil {
		return o.Fail(err)
	}
	for _, i := range o.firsts {
		o.Context.Current.Index = i
		o.Main.Emit(b.Val(i), b.Times[i])
	}
	o.duplicates.Add(int64(b.Len()-len(o.firsts)), nil)
	return o.Main.Err()
}

// revise is a heap.Reviser.
func (o *wallClockOp) revise(i int, times []byte, seen bool) (next []byte, write bool) {
	if !o.passes(o.times[i], times, seen) {
		return nil, false
	}
	o.firsts = append(o.firsts, i)
	return o.scratch, true
}
