package general

import (
	"unsafe"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// This file has the parts of the engine for custom windows, which are those of window.By. A row is a window. The
// windows of a key may overlap in any way, so the rows are ordered by their ends, and by their starts within one end.

// nextRunState is the name of the state that Engine.nextRun has.
const nextRunState = "next run"

// customStrategy is a strategy that can run custom windows.
type customStrategy interface {
	// addToCustom adds a record with the event time ts to a window that is not closed.
	addToCustom(in Input, w window.Span, ts int64) error
}

// declareCustom is the part of New for custom windows.
func (e *Engine) declareCustom(r *state.Registry) {
	e.Rows.custom = true
	e.custom = e.strategy.(customStrategy)
	e.countsRuns = !e.config.Incremental
	if e.countsRuns {
		e.nextRun = state.ValueIn[int64](r, nextRunState)
	}
	if e.config.EmptyFor > 0 {
		e.CustomEmpties = newCustomEmpties(e, r)
	}
}

// AddToWindow replaces Add for custom windows. It adds a record with the event time ts to the window w.
func (e *Engine) AddToWindow(in Input, w window.Span, ts int64) (Outcome, error) {
	if e.closed(w.End) {
		return Late, nil
	}
	return Added, e.custom.addToCustom(in, w, ts)
}

// Fits reports whether the record i of a batch may be added to acc, which is a result of Shortcut. custom is nil, or has
// the custom windows of the batch, for which it is not enough that the row contains the record's time.
func Fits(acc unsafe.Pointer, custom []windowkind.Span, i int) bool {
	return acc != nil && (custom == nil || custom[i] == *(*window.Span)(unsafe.Add(acc, -int(spanSize))))
}

func (g *triggered) addToCustom(in Input, w window.Span, ts int64) error {
	return g.addToWindow(in, w, ts)
}

// addToCustom treats the window as a slice that no other window covers.
func (s *sliced) addToCustom(in Input, w window.Span, _ int64) error {
	s.slice, s.firstEnd, s.lastEnd = w, w.End, w.End
	now, due := s.clock(), s.due(w.End)
	marked := s.marks != nil && !s.marks.Needless(due) && s.mark(now)
	row, err := s.rowFor(w)
	if err != nil {
		return err
	}
	if err := in.AddTo(row); err != nil {
		return err
	}
	onTime := due > now
	s.setOpen(row, onTime)
	switch {
	case marked:
	case onTime:
		s.arm(s.domain, due)
	default:
		s.arm(s.domain, s.expiry(w.End))
	}
	if onTime {
		return nil
	}
	return s.emit(w, window.Late, row, row+1, 0)
}

// rowFor returns the row of a window, and adds the row if it is missing.
func (e *Engine) rowFor(w window.Span) (row int, err error) {
	row, found := e.Rows.find(w)
	if found {
		return row, nil
	}
	e.Rows.insert(row, w)
	return row, e.initRow(row, w)
}

// initRow makes the zero accumulator of the window w empty. Custom windows can share their last millisecond, so those
// that hold records take their ids from a counter.
func (e *Engine) initRow(row int, w window.Span) error {
	if !e.countsRuns {
		e.contents.Init(row, w.End-1)
		return nil
	}
	id, err := e.nextRun.Get()
	if err != nil {
		return err
	}
	e.contents.Init(row, id)
	return e.nextRun.Set(id + 1)
}
