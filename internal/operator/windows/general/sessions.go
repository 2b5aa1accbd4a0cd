package general

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// sessions runs session windows with the default trigger. A row is a session, and no two rows
// touch.
type sessions struct{ *Engine }

func (s sessions) add(in Input, t, _, gap int64) (Outcome, error) {
	if err := s.config.Windows.Check(t); err != nil {
		return InNoWindow, err
	}
	own, now := window.Span{Start: t, End: t + gap}, s.clock()
	marked, err := s.usesMarks(now)
	if err != nil {
		return Added, err
	}
	row, after := s.touching(own)
	if row == after && s.closed(own.End) {
		return Late, nil
	}
	for i := row; marked && i < after; i++ {
		s.marks.remove(s.due(s.Rows.span(i).End))
	}
	w, err := s.join(own, row, after)
	if err != nil {
		return Added, err
	}
	if err := in.AddTo(row); err != nil {
		return Added, err
	}
	onTime := s.due(w.End) > now
	s.setOpen(row, onTime && !marked) // A mark must move with the end of its session.
	switch {
	case onTime && marked:
		s.marks.Add(s.due(w.End), s.due(w.End), 1)
		return Added, nil
	case onTime:
		s.arm(s.domain, s.due(w.End))
		return Added, nil
	case !marked:
		// If a restore has lowered the lateness, the session may be kept beyond its expiry. A timer at
		// or before the watermark could make it fire again.
		s.arm(s.domain, max(s.expiry(w.End), s.completed(now)))
	}
	return Added, s.emit(w, window.Late, row, row+1, 0)
}

// usesMarks reports whether the key needs marks. Such a key has no timers for expiry, so usesMarks
// removes its expired sessions before a record can join them.
func (s sessions) usesMarks(now int64) (bool, error) {
	if s.marks == nil {
		return false, nil
	}
	t, due := s.Rows, window.NoTimer
	if row := t.search(s.completed(now)); row < t.len() {
		due = s.due(t.span(row).End)
	}
	if !s.marks.Use(due) {
		return false, nil
	}
	n := 0
	for n < t.len() && s.expiry(t.span(n).End) <= now {
		n++
	}
	return true, s.drop(0, n)
}

func (s sessions) fire(_ entry.Domain, at int64) (next int64, err error) {
	t, completed := s.Rows, s.completed(at)
	next = window.NoTimer
	row := t.search(completed - 1)
	if row < t.len() && t.span(row).End == completed {
		if err := s.emit(t.span(row), window.OnTime, row, row+1, 0); err != nil {
			return 0, err
		}
		row++
	}
	if row < t.len() {
		next = s.due(t.span(row).End)
	}
	n := 0
	for n < row && s.expiry(t.span(n).End) <= at {
		n++
	}
	if n < row {
		next = min(next, s.expiry(t.span(n).End))
	}
	return next, s.drop(0, n)
}

// touching returns the range of the sessions that overlap or touch w. If the range is empty, i is
// the index at which w belongs.
func (e *Engine) touching(w window.Span) (i, j int) {
	i = e.Rows.search(w.Start - 1)
	for j = i; j < e.Rows.len() && e.Rows.span(j).Start <= w.End; {
		j++
	}
	return i, j
}

// join merges w and the sessions from i to j-1 into the row i, and returns the span of that row.
func (e *Engine) join(w window.Span, i, j int) (window.Span, error) {
	if i == j {
		e.insert(i, w)
		return w, nil
	}
	for ; j > i+1; j-- {
		if err := e.merge(i); err != nil {
			return w, err
		}
	}
	old := e.Rows.span(i)
	w = window.Span{Start: min(w.Start, old.Start), End: max(w.End, old.End)}
	e.Rows.setSpan(i, w)
	return w, nil
}
