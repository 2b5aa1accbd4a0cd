package dedupe

import (
	"errors"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/state"
)

// filter is the state of the operator in event time, in one subtask.
type filter struct {
	ttl int64 // in milliseconds
	// passed holds the times of the records that were passed on, by the interval of length ttl that contains them.
	// These times are at least ttl apart, so an interval has at most one. Each has a timer at the last time that it
	// affects.
	passed state.Map[int64, int64]
	timers state.Timers
}

func (s *spec) newFilter(r *state.Registry) *filter {
	d := &filter{ttl: s.ttl.Milliseconds()}
	d.passed, d.timers = state.MapIn[int64, int64](r, "passed"), state.EventTimers(r)
	(*cell.Registry)(r).Fields()[0].SetDetail("ttl "+s.ttl.String(), s.changedFrom)
	return d
}

// isForgotten reports whether a record that was passed on with the time ts would be forgotten at a watermark.
func (d *filter) isForgotten(ts, watermark int64) bool {
	return operator.Shift(ts, d.ttl-1) <= watermark
}

// firstAt reports whether a record of the current key is no duplicate, and notes it.
func (d *filter) firstAt(ts int64) (bool, error) {
	own := d.interval(ts)
	for _, i := range [...]int64{own, own - 1, own + 1} {
		at, ok, err := d.passed.Get(i)
		if err != nil || ok && max(at-ts, ts-at) < d.ttl {
			return false, err
		}
	}
	return true, d.remember(ts)
}

// remember stores the time of a record that was passed on.
func (d *filter) remember(ts int64) error {
	if err := d.passed.Put(d.interval(ts), ts); err != nil {
		return err
	}
	if ts > math.MaxInt64-d.ttl {
		return d.timers.SetMillis(math.MaxInt64)
	}
	return d.timers.SetMillis(ts + d.ttl - 1)
}

// reindex stores the times of a key without timers under a new time to live. Of the times in one
// interval it keeps the latest.
func (d *filter) reindex(watermark int64) error {
	times := slices.Sorted(d.passed.Values())
	if err := errors.Join(d.passed.Err(), d.passed.Clear()); err != nil {
		return err
	}
	for i, ts := range times {
		if d.isForgotten(ts, watermark) || i+1 < len(times) && d.interval(times[i+1]) == d.interval(ts) {
			continue
		}
		if err := d.remember(ts); err != nil {
			return err
		}
	}
	return nil
}

// forget removes the time whose timer fires.
func (d *filter) forget(timer int64) error {
	if timer == math.MaxInt64 {
		return d.passed.Clear()
	}
	return d.passed.Remove(d.interval(timer - d.ttl + 1))
}

// interval returns ts divided by the time to live, rounded down.
func (d *filter) interval(ts int64) int64 {
	if ts < 0 {
		return (ts+1)/d.ttl - 1
	}
	return ts / d.ttl
}
