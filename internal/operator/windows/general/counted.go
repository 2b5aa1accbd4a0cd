package general

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// counted runs count windows. The span of a row holds the positions of its records. Positions count
// from 0 since the key last had no rows, and a window ends at each multiple of the step.
type counted struct {
	*Engine
	// run is the number of records in a full row. It divides the length and the step.
	run int64
}

func newCounted(e *Engine) counted {
	a, b := e.spec.Length, e.spec.Step
	for b != 0 {
		a, b = b, a%b
	}
	return counted{e, a}
}

func (c counted) add(in Input, _, ts, _ int64) (Outcome, error) {
	t := c.Rows
	row := c.Rows.len() - 1
	position := int64(0)
	if row >= 0 {
		position = t.span(row).End
	} else if c.spec.Partial {
		c.arm(entry.EventTime, window.Forever().MaxTimestamp())
	}
	if position%c.run == 0 {
		row++
		c.insert(row, window.Span{Start: position, End: position + 1})
	} else {
		t.setSpan(row, window.Span{Start: t.span(row).Start, End: position + 1})
	}
	if c.keepsLatest {
		if err := c.latest.Set(ts); err != nil {
			return Added, err
		}
	}
	missing := c.spec.Step - 1 - position%c.spec.Step
	if missing >= c.spec.Length {
		return InNoWindow, nil
	}
	if err := in.AddTo(row); err != nil || missing > 0 {
		return Added, err
	}
	end := position + 1
	if err := c.emit(window.Forever(), window.OnTime, t.search(end-c.spec.Length), t.len(), ts); err != nil {
		return Added, err
	}
	err := c.drop(0, t.search(end+c.spec.Step-c.spec.Length))
	if c.spec.Partial && t.len() == 0 {
		c.disarm(entry.EventTime)
	}
	return Added, err
}

// fire emits the incomplete window at the end of the input, if it has a record that no result
// includes.
func (c counted) fire(entry.Domain, int64) (next int64, err error) {
	t := c.Rows
	position := t.span(t.len() - 1).End
	fresh := position % c.spec.Step
	if first := t.search(position - fresh + c.spec.Step - c.spec.Length); fresh > 0 && first < t.len() {
		last, err := c.latest.Get()
		if err != nil {
			return 0, err
		}
		if err := c.emit(window.Forever(), window.OnTime, first, t.len(), last); err != nil {
			return 0, err
		}
	}
	return window.NoTimer, c.drop(0, t.len())
}

// unfired returns the number of records in the incomplete window that no result includes. The key
// must have a row.
func (c counted) unfired() int64 {
	fresh, gap := c.Rows.span(c.Rows.len()-1).End%c.spec.Step, max(c.spec.Step-c.spec.Length, 0)
	return max(fresh-gap, 0)
}
