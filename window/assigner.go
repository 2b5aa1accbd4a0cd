package window

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"time"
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

// Assigner assigns event times to windows of a fixed size that start at regular intervals. Create
// it with Tumbling or Sliding; invalid arguments are reported when the job is built. An Assigner is
// immutable and safe for concurrent use.
type Assigner struct{ *shape }

// shape is behind a pointer so that passing an Assigner costs nothing.
type shape struct {
	size, slide, offset int64
	// cut is the offset from the start of a window at which an earlier window ends. It is 0 if
	// windows end only where other windows start.
	cut int64
	// lowest and highest bound the event times that can be assigned.
	lowest, highest int64
	// perMilli is the number of slides in a millisecond.
	perMilli float64
	err      error
}

// Option configures an Assigner.
type Option func(*shape) error

// Offset shifts all windows by d, which may be negative. Its magnitude must be less than the slide
// (for tumbling windows, the size). By default windows are aligned to the epoch in UTC. For
// example, Tumbling(24*time.Hour, Offset(-8*time.Hour)) yields the days of a time zone eight hours
// ahead of UTC. The offset is fixed and does not follow daylight-saving time.
func Offset(d time.Duration) Option {
	return func(a *shape) (err error) {
		a.offset, err = millis("window offset", d)
		return err
	}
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
	for _, o := range opts {
		if err := o(a); err != nil {
			return err
		}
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
		return errors.New("no window is given; use window.Tumbling or window.Sliding")
	}
	return a.err
}

// Size returns the length of a window in milliseconds.
func (a Assigner) Size() int64 { return a.size }

// Slide returns the distance between the starts of two consecutive windows in milliseconds.
func (a Assigner) Slide() int64 { return a.slide }

// Offset returns the shift of the windows in milliseconds.
func (a Assigner) Offset() int64 { return a.offset }

// String names the assigner and its parameters, as a snapshot stores it:
// "tumbling(10s)", "sliding(1h0m0s,1m0s)", "tumbling(24h0m0s,offset=5h0m0s)".
func (a Assigner) String() string {
	ms := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	args := ms(a.size).String()
	name := "tumbling"
	if a.size != a.slide {
		name, args = "sliding", args+","+ms(a.slide).String()
	}
	if a.offset != 0 {
		args += ",offset=" + ms(a.offset).String()
	}
	return name + "(" + args + ")"
}

// Check returns nil if ts can be assigned to windows. Otherwise it returns an error that wraps
// ErrNoTimestamp or ErrOutOfRange.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Check(ts int64) error {
	switch {
	case ts == noTimestamp:
		return fmt.Errorf("%w: event-time windows need one; give the source a timestamp assigner", ErrNoTimestamp)
	case ts < a.lowest || ts > a.highest:
		return fmt.Errorf("%w: %d ms is too far from the epoch for %v windows", ErrOutOfRange, ts, a)
	}
	return nil
}

// Slice returns the slice that contains ts. ok is false if ts belongs to no window, because it is
// in a gap between windows or Check rejects it.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Slice(ts int64) (s Span, ok bool) {
	if ts < a.lowest || ts > a.highest {
		return Span{}, false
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
	n := a.size / a.slide
	if a.cut == 0 {
		return int(n)
	}
	return int(2*n + 1)
}

// Windows iterates over the windows that cover ts, in ascending order. It yields nothing if ts
// belongs to no window.
func (a Assigner) Windows(ts int64) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		first, last, ok := a.ends(ts)
		for end := first; ok && end <= last; end += a.slide {
			if !yield(a.Ending(end)) {
				return
			}
		}
	}
}

// Ending returns the window that ends at end, which must be the end of a window.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func (a Assigner) Ending(end int64) Span { return Span{end - a.size, end} }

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
		return 0, 0, false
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
