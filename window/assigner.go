package window

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

var (
	// ErrNoTimestamp indicates that a record has no event time.
	ErrNoTimestamp = errors.New("record has no timestamp")
	// ErrOutOfRange indicates that an event time is so far from the epoch that the bounds of its
	// windows would overflow an int64.
	ErrOutOfRange = errors.New("timestamp out of range")
)

// exact is a bound below which a float64 represents every integer exactly.
const exact = 1 << 52

// noTimestamp is the event time of a record that has none.
const noTimestamp int64 = math.MinInt64

// Assigner assigns records to windows. Create it with a function of this package; invalid
// arguments are reported when the job is built. An Assigner is immutable and safe for concurrent
// use.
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
	spec     windowkind.Spec
	// zone is the time zone of calendar windows, and firstDay begins a week.
	zone     *time.Location
	firstDay time.Weekday
}

// Option configures an Assigner.
type Option func(*shape) error

// Offset shifts all windows by d, which may be negative. Its magnitude must be less than the slide
// (for tumbling windows, the size). By default windows are aligned to the epoch in UTC. For
// example, Tumbling(24*time.Hour, Offset(-8*time.Hour)) yields the days of a time zone eight hours
// ahead of UTC. For Tumbling, Sliding and Cumulative, the offset is fixed and does not follow
// daylight-saving time.
//
// For Days, Weeks and Months, d is measured on the local clock: Days(zone, Offset(6*time.Hour)) begins
// each day at 06:00, in summer and in winter. If the clocks skip that time, the window begins when
// they change. If they repeat it, the window begins at the first occurrence. The magnitude of d
// must be less than 24 hours for Days, 7 days for Weeks, and 28 days for Months.
//
// Offset does not apply to sessions and count windows.
func Offset(d time.Duration) Option {
	return func(a *shape) (err error) {
		a.offset, err = millis("window offset", d)
		return err
	}
}

// ProcessingTime assigns each record by the wall clock at its arrival instead of by its event time. A window fires when
// the clock reaches its end, when the input ends or when the job is drained. No record is late. The option does not
// apply to count windows.
func ProcessingTime() Option {
	return func(a *shape) error {
		a.spec.Processing = true
		return nil
	}
}

// EmitPartialAtEnd makes incomplete count windows fire when the input ends or the job is drained. It does not apply to
// other windows, which always fire then.
func EmitPartialAtEnd() Option {
	return func(a *shape) error {
		a.spec.Partial = true
		return nil
	}
}

// apply applies options and checks that they suit the kind of the windows.
func (a *shape) apply(opts []Option) error {
	for i, o := range opts {
		if o == nil {
			return fmt.Errorf("window option %d is nil", i+1)
		}
		if err := o(a); err != nil {
			return err
		}
	}
	switch s := a.spec; {
	case a.offset != 0 && (s.Kind == windowkind.Session || !s.Timed()):
		return errors.New("window.Offset applies only to tumbling, sliding, cumulative and calendar windows")
	case s.Processing && !s.Timed():
		return errors.New("window.ProcessingTime does not apply to count windows")
	case s.Partial && s.Timed():
		return errors.New("window.EmitPartialAtEnd applies only to count windows; remove it, because other windows always fire at the end of the input")
	}
	return nil
}

// Tumbling returns an assigner of consecutive, non-overlapping windows. size must be a positive
// whole number of milliseconds.
func Tumbling(size time.Duration, opts ...Option) Assigner {
	return Sliding(size, size, opts...)
}

// Sliding returns an assigner of windows of the given size, with a new window starting every slide.
// Both must be positive whole numbers of milliseconds. A record belongs to all windows that cover
// it. If slide is greater than size, the windows have gaps between them, and a record in a gap
// belongs to no window.
func Sliding(size, slide time.Duration, opts ...Option) Assigner {
	a := Assigner{&shape{}}
	a.err = a.set(size, slide, opts)
	return a
}

func (a *shape) set(size, slide time.Duration, opts []Option) (err error) {
	if a.size, err = millis("window size", size); err != nil {
		return err
	}
	if a.slide, err = millis("window slide", slide); err != nil {
		return err
	}
	if a.size <= 0 {
		return fmt.Errorf("window size %v: it must be positive", size)
	}
	if a.slide <= 0 {
		return fmt.Errorf("window slide %v: it must be positive", slide)
	}
	if err := a.apply(opts); err != nil {
		return err
	}
	if a.offset <= -a.slide || a.offset >= a.slide {
		return fmt.Errorf("window offset %v: it must be shorter than the %v between two windows",
			time.Duration(a.offset)*time.Millisecond, slide)
	}
	a.cut = a.size % a.slide
	a.perMilli = 1 / float64(a.slide)
	reach := a.size + 2*a.slide
	a.lowest, a.highest = math.MinInt64+reach, math.MaxInt64-reach
	return nil
}

func millis(what string, d time.Duration) (int64, error) {
	if d%time.Millisecond != 0 {
		return 0, fmt.Errorf("%s %v: it must be a whole number of milliseconds", what, d)
	}
	return d.Milliseconds(), nil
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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Spec() windowkind.Spec { return a.spec }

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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Check(ts int64) error {
	switch {
	case ts == noTimestamp:
		return fmt.Errorf("%w: event-time windows need one", ErrNoTimestamp)
	case (ts < a.lowest || ts > a.highest) && !a.inOtherRange(ts):
		return fmt.Errorf("%w: %d ms is too far from the epoch for %v windows", ErrOutOfRange, ts, a)
	}
	return nil
}

// Slice returns the slice that contains ts. ok is false if ts belongs to no window, because it is
// in a gap between windows or Check rejects it. Sessions, count windows and the global window have
// no slices and no fixed ends, so for them ok is false here and in the methods that return ends.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) SliceStart(ts int64) (start int64, ok bool) {
	s, ok := a.Slice(ts)
	return s.Start, ok
}

// MaxSlices returns the number of slices in a window.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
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

// Windows iterates over the windows that cover ts, in ascending order. It yields nothing if ts
// belongs to no window, or if the windows depend on the records, as sessions and count windows do.
func (a Assigner) Windows(ts int64) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		if a.spec.Kind == windowkind.Global {
			yield(Forever())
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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Ending(end int64) Span {
	if a.spec.Kind != windowkind.Periodic {
		return a.otherEnding(end)
	}
	return Span{end - a.size, end}
}

// FirstEnd returns the earliest end of a window that covers ts. That window covers the whole slice
// of ts.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) FirstEnd(ts int64) (end int64, ok bool) {
	first, _, ok := a.ends(ts)
	return first, ok
}

// LastEnd returns the latest end of a window that covers ts.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) LastEnd(ts int64) (end int64, ok bool) {
	_, last, ok := a.ends(ts)
	return last, ok
}

// EndAfter returns the earliest end greater than after of a window that covers ts. It takes
// constant time.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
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
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Late(ts, watermark, lateness int64) bool {
	last, ok := a.LastEnd(ts)
	return ok && expiry(last, lateness) <= watermark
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
