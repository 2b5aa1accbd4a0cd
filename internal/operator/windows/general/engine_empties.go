package general

import (
	"github.com/weirstream/weir/window"
)

// This file connects an Engine to its Empties or CustomEmpties.

// nextFilled returns the earliest end greater than after of a window with records, or window.NoTimer.
func (e *Engine) nextFilled(after int64) int64 {
	if s, ok := e.strategy.(*sliced); ok && e.Rows.len() > 0 {
		if end, ok := s.nextEnd(after); ok {
			return end
		}
	} else if row := e.Rows.search(after); row < e.Rows.len() {
		return e.Rows.span(row).End
	}
	return window.NoTimer
}

// timerFor is due for an end that may be window.NoTimer.
func (e *Engine) timerFor(end int64) int64 {
	if end == window.NoTimer {
		return end
	}
	return e.due(end)
}

// fireEmpty handles a timer in the domain of the windows, before the strategy removes rows. It returns the time of the
// next timer that Empties needs, or window.NoTimer.
func (e *Engine) fireEmpty(at int64) (next int64, err error) {
	completed := e.completed(at)
	fire := func(f window.Firing) error { return e.emitFiring(f, 0, 0, 0) }
	switch filled, custom := e.nextFilled(completed-1) == completed, e.CustomEmpties; {
	case filled && custom != nil:
		next, err = custom.restart(completed, completed)
	case filled:
		next, err = e.empties.Restart(completed, completed)
	case custom != nil:
		next, err = custom.advance(completed, fire)
	default:
		next, err = e.empties.Advance(completed, fire)
	}
	return e.timerFor(min(next, e.nextFilled(completed))), err
}

// planEmpties follows a record with the event time ts, if the windows allow lateness. Without lateness, the timer that
// removes a window is at its end, and reaches fireEmpty.
func (e *Engine) planEmpties(ts int64) error {
	completed := e.completed(e.clock())
	if e.config.Trigger != nil { // A trigger need not set a timer for the end of its window.
		e.arm(e.domain, e.timerFor(e.nextFilled(completed)))
	}
	if ts >= completed {
		return nil
	}
	last, _ := e.config.Windows.LastEnd(ts)
	if last > completed {
		return nil
	}
	next, err := e.empties.Restart(last, completed)
	if err == nil {
		e.WakeAt(e.timerFor(next))
	}
	return err
}
