package general

import (
	"math"
	"sort"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// sliced runs windows with fixed bounds and the default trigger. A row is a slice. If compacts is
// true, the slices of an expired cumulative window are merged into one row. It also runs custom windows; see addToCustom.
type sliced struct {
	*Engine
	windows windowkind.Assigner
	// overlap is false if each window is one slice.
	overlap, compacts bool
	// slice is that of the previous record. Its windows end from firstEnd to lastEnd.
	slice             window.Span
	firstEnd, lastEnd int64
}

func newSliced(e *Engine) *sliced {
	w := e.config.Windows
	return &sliced{
		Engine: e, windows: w, overlap: w.Size() > w.Slide(),
		compacts: e.spec.Kind == windowkind.Cumulative && e.config.Incremental,
	}
}

// locate finds the slice of t. ok is false if there is none.
func (s *sliced) locate(t int64) (ok bool, err error) {
	slice, ok := s.windows.Slice(t)
	if !ok {
		return false, s.windows.Check(t)
	}
	if err := s.windows.Check(slice.Start); err != nil { // The start stands for the slice later on.
		return false, err
	}
	s.slice, s.lastEnd = slice, s.lastEndOf(slice)
	s.firstEnd, _ = s.endAfter(slice, math.MinInt64)
	return true, nil
}

func (s *sliced) add(in Input, t, _, _ int64) (Outcome, error) {
	if !s.slice.Contains(t) {
		if ok, err := s.locate(t); !ok {
			return InNoWindow, err
		}
	}
	now := s.clock()
	if s.closed(s.lastEnd) {
		return Late, nil
	}
	marked := s.marks != nil && !s.marks.Needless(s.due(s.firstEnd)) && s.mark(now)
	row := s.Rows.search(t)
	if s.compacts && s.marks != nil && row < s.Rows.len() {
		s.narrow(row)
	}
	if row == s.Rows.len() || s.Rows.span(row).Start > t {
		s.insert(row, s.slice)
	}
	if err := in.AddTo(row); err != nil {
		return Added, err
	}
	onTime := s.due(s.firstEnd) > now
	// A compacted row has several slices, and a record of an earlier one has further windows.
	s.setOpen(row, onTime && s.Rows.span(row) == s.slice)
	if !onTime {
		return Added, s.refire(now, marked)
	}
	if !marked {
		s.arm(s.domain, s.due(s.firstEnd))
	}
	return Added, nil
}

// mark marks the windows of the current slice that are not complete, if the key needs marks, and
// reports whether it does.
func (s *sliced) mark(now int64) bool {
	due := int64(math.MaxInt64)
	if s.Rows.len() > 0 {
		if end, ok := s.nextEnd(s.completed(now)); ok {
			due = s.due(end)
		}
	}
	if !s.marks.Use(due) {
		return false
	}
	if end, ok := s.endAfter(s.slice, s.completed(now)); ok {
		s.marks.Add(s.due(end), s.due(s.lastEnd), s.windows.Slide())
	}
	return true
}

// narrow reduces a compacted row to its last slice if a restore has reopened a window of the current
// slice that ends within the row. The row's records had expired for that window.
func (s *sliced) narrow(row int) {
	w := s.Rows.span(row)
	if last := w.End - s.windows.Slide(); w.Start < last && s.slice.End <= last && !s.closed(last) {
		s.Rows.setSpan(row, window.Span{Start: last, End: w.End})
	}
}

// refire emits the complete windows of the current slice that have not expired, and sets the timer
// for the slice unless its key has marks.
func (s *sliced) refire(now int64, marked bool) error {
	end, ok := s.endAfter(s.slice, s.completed(s.Expiry.ClosedAt(now)))
	for ; ok && s.due(end) <= now; end, ok = s.endAfter(s.slice, end) {
		if err := s.emitEnding(end, window.Late); err != nil {
			return err
		}
	}
	switch {
	case marked:
	case ok:
		s.arm(s.domain, s.due(end))
	default:
		s.arm(s.domain, s.expiry(s.lastEnd))
	}
	return nil
}

func (s *sliced) fire(_ entry.Domain, at int64) (next int64, err error) {
	t, completed := s.Rows, s.completed(at)
	if end, ok := s.nextEnd(completed - 1); ok && end == completed {
		if err := s.emitEnding(end, window.OnTime); err != nil {
			return 0, err
		}
	}
	n := 0
	for n < t.len() && s.expiry(s.lastEndOf(t.span(n))) <= at {
		n++
	}
	if err := s.drop(0, n); err != nil || t.len() == 0 {
		return window.NoTimer, err
	}
	// The first row has not expired, so a later row whose first window has is in the same period.
	for s.compacts && t.len() > 1 && s.expiry(t.span(1).End) <= at {
		if err := s.merge(0); err != nil {
			return 0, err
		}
	}
	next = s.expiry(s.lastEndOf(t.span(0)))
	if end, ok := s.nextEnd(completed); ok {
		next = min(next, s.due(end))
	}
	return next, nil
}

// emitEnding emits the window with an end, which must cover a row, or all custom windows with that end.
func (s *sliced) emitEnding(end int64, timing window.Timing) error {
	j := s.Rows.search(end)
	if !s.overlap {
		for row := s.Rows.search(end - 1); row < j; row++ {
			if err := s.emit(s.Rows.span(row), timing, row, row+1, 0); err != nil {
				return err
			}
		}
		return nil
	}
	w := s.windows.Ending(end)
	i := s.Rows.search(w.Start)
	if i == j { // The window ends within a compacted row, so its records have expired.
		return nil
	}
	return s.emit(w, timing, i, j, 0)
}

// nextEnd returns the earliest end greater than after of a window that covers a row.
func (s *sliced) nextEnd(after int64) (end int64, ok bool) {
	t := s.Rows
	if end, ok = s.endAfter(t.span(0), after); ok {
		return end, true
	}
	row := sort.Search(t.len(), func(i int) bool { return s.lastEndOf(t.span(i)) > after })
	if row == t.len() {
		return 0, false
	}
	return s.endAfter(t.span(row), after)
}

// endAfter returns the earliest end greater than after of a window that covers a slice.
func (s *sliced) endAfter(slice window.Span, after int64) (end int64, ok bool) {
	if !s.overlap {
		return slice.End, slice.End > after
	}
	return s.windows.EndAfter(slice.Start, after)
}

// lastEndOf returns the latest end of a window that covers a slice.
func (s *sliced) lastEndOf(slice window.Span) int64 {
	if !s.overlap {
		return slice.End
	}
	end, _ := s.windows.LastEnd(slice.Start)
	return end
}
