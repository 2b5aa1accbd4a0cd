package windowkind

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"time"
)

// The errors of Check, which package window documents.
var (
	ErrNoTimestamp = errors.New("record has no timestamp")
	ErrOutOfRange  = errors.New("timestamp out of range")
)

// exact is a bound below which a float64 represents every integer exactly.
const exact = 1 << 52

// NoTimestamp is the event time of a record that has none.
const NoTimestamp int64 = math.MinInt64

// Assigner is a window.Assigner with the methods that the engine needs. A conversion turns one into the other.
type Assigner struct{ *shape }

// shape is behind a pointer so that passing an Assigner costs nothing.
type shape struct {
	size, slide, offset int64
	// cut is the offset from the start of a window at which an earlier window ends. It is 0 if
	// windows end only where other windows start.
	cut int64
	// lowest and highest bound the event times that can be assigned to tumbling or sliding windows.
	// For the other kinds the range is empty, so that the range check also selects the kind.
	lowest, highest int64
	// perMilli is the number of slides in a millisecond.
	perMilli float64
	err      error
	spec     Spec
	// zone is the time zone of calendar windows, and firstDay begins a week.
	zone     *time.Location
	firstDay time.Weekday
}

// Err returns an error if the assigner was created with invalid arguments. In that case no other
// method may be called.
func (a Assigner) Err() error {
	if a.shape == nil {
		return errors.New("no window is given; use a function of package window, such as window.Tumbling")
	}
	return a.err
}

// Spec returns the kind of the windows and its parameters.
func (a Assigner) Spec() Spec { return a.spec }

// Size returns the length of a tumbling or sliding window, or of the longest cumulative window, in
// milliseconds. It returns 0 for the other kinds.
func (a Assigner) Size() int64 { return a.size }

// Slide returns the distance between the ends of two consecutive tumbling, sliding or cumulative
// windows in milliseconds. It returns 0 for the other kinds.
func (a Assigner) Slide() int64 { return a.slide }

// Offset returns the shift of the windows in milliseconds.
func (a Assigner) Offset() int64 { return a.offset }

// Check returns nil if ts can be assigned to windows. Otherwise it returns an error that wraps
// ErrNoTimestamp or ErrOutOfRange.
func (a Assigner) Check(ts int64) error {
	switch {
	case ts == NoTimestamp:
		return fmt.Errorf("%w: event-time windows need one", ErrNoTimestamp)
	case (ts < a.lowest || ts > a.highest) && !a.inOtherRange(ts):
		return fmt.Errorf("%w: %d ms is too far from the epoch for %v windows", ErrOutOfRange, ts, a)
	}
	return nil
}

// Slice returns the slice that contains ts. ok is false if ts belongs to no window, because it is
// in a gap between windows or Check rejects it. Sessions, custom windows, count windows and the global window
// have no slices and no fixed ends, so for them ok is false here and in the methods that return ends.
func (a Assigner) Slice(ts int64) (s Span, ok bool) {
	if ts < a.lowest || ts > a.highest {
		return a.otherSlice(ts)
	}
	start := a.lastStart(ts)
	switch edge := start + a.cut; {
	case ts < edge:
		return Span{start, edge}, true
	case a.slide > a.size:
		return Span{}, false
	default:
		return Span{edge, start + a.slide}, true
	}
}

// SliceStart returns the start of the slice that contains ts. See Slice for ok.
func (a Assigner) SliceStart(ts int64) (start int64, ok bool) {
	s, ok := a.Slice(ts)
	return s.Start, ok
}

// MaxSlices returns the number of slices in a window.
func (a Assigner) MaxSlices() int {
	if a.slide == 0 {
		return 1
	}
	n := a.size / a.slide
	if a.cut == 0 {
		return int(n)
	}
	return int(2*n + 1)
}

// Windows implements that method of window.Assigner.
func (a Assigner) Windows(ts int64) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		if a.spec.Kind == Global {
			yield(Span{math.MinInt64, math.MaxInt64})
			return
		}
		first, last, ok := a.ends(ts)
		for end := first; ok && end <= last; end += max(a.slide, 1) {
			if !yield(a.Ending(end)) {
				return
			}
		}
	}
}

// Ending returns the window that ends at end, which must be the end of a window.
func (a Assigner) Ending(end int64) Span {
	if a.spec.Kind != Periodic {
		return a.otherEnding(end)
	}
	return Span{end - a.size, end}
}

// FirstEnd returns the earliest end of a window that covers ts. That window covers the whole slice
// of ts.
func (a Assigner) FirstEnd(ts int64) (end int64, ok bool) {
	first, _, ok := a.ends(ts)
	return first, ok
}

// LastEnd returns the latest end of a window that covers ts.
func (a Assigner) LastEnd(ts int64) (end int64, ok bool) {
	_, last, ok := a.ends(ts)
	return last, ok
}

// EndAfter returns the earliest end greater than after of a window that covers ts. It takes
// constant time.
func (a Assigner) EndAfter(ts, after int64) (end int64, ok bool) {
	first, last, ok := a.ends(ts)
	switch {
	case !ok || after >= last:
		return 0, false
	case after < first:
		return first, true
	}
	return first + ((after-first)/a.slide+1)*a.slide, true
}

// Late reports whether a record at ts is late: it belongs to at least one window, and all its
// windows have expired at the watermark. All times are in milliseconds.
func (a Assigner) Late(ts, watermark, lateness int64) bool {
	last, ok := a.LastEnd(ts)
	return ok && Expiry(last, lateness) <= watermark
}

// ends returns the first and the last end of the windows that cover ts.
func (a *shape) ends(ts int64) (first, last int64, ok bool) {
	if ts < a.lowest || ts > a.highest {
		return a.otherEnds(ts)
	}
	start := a.lastStart(ts)
	into := ts - start
	if into >= a.size {
		return 0, 0, false
	}
	last = start + a.size
	return last - (a.size-1-into)/a.slide*a.slide, last, true
}

// lastStart returns the latest window start at or before ts. ts must be in the assignable range.
func (a *shape) lastStart(ts int64) int64 {
	x := ts - a.offset
	if -exact < x && x < exact {
		// Floats hold x exactly, and a multiplication is faster than a
		// division; its rounding is at most one slide off.
		into := x - int64(float64(x)*a.perMilli)*a.slide
		if into < 0 {
			into += a.slide
		} else if into >= a.slide {
			into -= a.slide
		}
		return ts - into
	}
	into := x % a.slide
	if into < 0 {
		into += a.slide
	}
	return ts - into
}
