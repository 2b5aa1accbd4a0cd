package windowkind

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Function is the function of window.By without the type of its records.
type Function struct {
	// takes is the type of the function's first parameter.
	takes reflect.Type
	call  func(records *erased.Type, record erased.Ref, at time.Time) (start, end time.Time)
	// fill is the record loop of Fill, for records of the type takes.
	fill func(records erased.Slice, times []int64, windows []Span)
}

// NewFunction returns nil if span is nil.
//
//go:noinline
func NewFunction[T any](span func(T, time.Time) (start, end time.Time)) *Function {
	if span == nil {
		return nil
	}
	f := &Function{takes: reflect.TypeFor[T]()}
	f.call = func(records *erased.Type, record erased.Ref, at time.Time) (start, end time.Time) {
		if records.Reflect == f.takes {
			return span(*erased.As[T](record), at)
		}
		v, _ := records.Value(record).(T) // The assertion fails only for a nil interface, which stays nil.
		return span(v, at)
	}
	f.fill = func(records erased.Slice, times []int64, windows []Span) {
		vals := erased.Values[T](records)
		for i := range vals {
			if ts := times[i]; withinOtherLimit(ts) {
				start, end := span(vals[i], time.UnixMilli(ts).UTC())
				windows[i] = windowAround(ts, start, end)
			}
		}
	}
	return f
}

// NewCustom implements window.By.
func NewCustom(f *Function, opts []Option) Assigner {
	return newOther(Custom, opts, func(a *shape) error {
		if f == nil {
			return errors.New("the function of window.By is nil")
		}
		a.spec.Function = f
		return nil
	})
}

// CheckRecords returns an error unless the function can take records of a type.
func (f *Function) CheckRecords(records reflect.Type) error {
	implements := f.takes.Kind() == reflect.Interface && records.Implements(f.takes)
	if records == f.takes || implements {
		return nil
	}
	return fmt.Errorf("the function of window.By takes a %v, but the records have the type %v; "+
		"let it take that type, or an interface that the records of each input implement", f.takes, records)
}

// Window returns the window of a record at a time that Assigner.Check accepts. It passes on a panic of the function.
func (f *Function) Window(records *erased.Type, record erased.Ref, ts int64) (Span, error) {
	start, end := f.call(records, record, time.UnixMilli(ts).UTC())
	if w := windowAround(ts, start, end); w != (Span{}) {
		return w, nil
	}
	given := fmt.Sprintf("the function of window.By returns the window [%s, %s) for the time %s",
		start.Format(time.RFC3339Nano), end.Format(time.RFC3339Nano), humanize.EventTime(ts))
	if ceilMillis(start) <= ts && ts < ceilMillis(end) {
		return Span{}, fmt.Errorf("%w: %s; its bounds must be within 140,000 years of the epoch", ErrOutOfRange, given)
	}
	return Span{}, fmt.Errorf("%s; the window must start at or before that time, and end after it", given)
}

// Fill is Window for a batch. It leaves the zero Span for each record that fails, and for all records after a panic.
// The caller must pass these to Window, which reports the failure.
func (f *Function) Fill(records *erased.Type, batch erased.Slice, times []int64, windows []Span) {
	defer func() { _ = recover() }()
	clear(windows)
	if records.Reflect == f.takes {
		f.fill(batch, times, windows)
		return
	}
	for i := range windows {
		if withinOtherLimit(times[i]) {
			windows[i], _ = f.Window(records, records.At(batch, i), times[i])
		}
	}
}

// windowAround returns the window with these bounds, or the zero Span if it is out of range or does not contain ts.
func windowAround(ts int64, start, end time.Time) Span {
	w := Span{ceilMillis(start), ceilMillis(end)}
	contains := w.Start <= ts && ts < w.End
	if contains && -otherLimit <= w.Start && w.End <= otherLimit {
		return w
	}
	return Span{}
}

// ceilMillis rounds a bound up to a millisecond, so that its window contains the same event times as before. A bound
// beyond otherLimit stays beyond it, and does not overflow.
func ceilMillis(t time.Time) int64 {
	const limit = otherLimit/1000 + 2
	seconds := min(max(t.Unix(), -limit), limit)
	return seconds*1000 + int64((uint32(t.Nanosecond())+999_999)/1_000_000)
}
