package window

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// Cumulative returns an assigner of growing windows. Time is divided into periods of the given
// size. The windows of a period all start with the period, and one of them ends after each step.
// For example, Cumulative(24*time.Hour, time.Hour) yields the total of the day so far, every hour.
// step must be a positive whole number of milliseconds, and size a multiple of step.
func Cumulative(size, step time.Duration, opts ...Option) Assigner {
	return newOther(windowkind.Cumulative, opts, func(a *shape) (err error) {
		if a.size, err = positiveMillis("window size", size); err != nil {
			return err
		}
		if a.slide, err = positiveMillis("window step", step); err != nil {
			return err
		}
		if a.size%a.slide != 0 {
			return fmt.Errorf("window size %v: it must be a multiple of the step %v", size, step)
		}
		if a.offset <= -a.size || a.offset >= a.size {
			return fmt.Errorf("window offset %v: it must be shorter than the size %v", duration(a.offset), size)
		}
		return nil
	})
}

// Days returns an assigner of the calendar days of a time zone. A day on which the clocks change is
// shorter or longer than 24 hours. A day begins at midnight, or at the local time that Offset sets.
func Days(zone *time.Location, opts ...Option) Assigner {
	return newCalendar(windowkind.Days, zone, 24*time.Hour, opts)
}

// Weeks returns an assigner of the calendar weeks of a time zone. A week begins at midnight on firstDay, unless Offset
// shifts it. The weeks of ISO 8601 begin on time.Monday.
func Weeks(zone *time.Location, firstDay time.Weekday, opts ...Option) Assigner {
	a := newCalendar(windowkind.Weeks, zone, 7*24*time.Hour, opts)
	a.firstDay = firstDay
	if a.err == nil && (firstDay < time.Sunday || firstDay > time.Saturday) {
		a.err = fmt.Errorf("first day of the week %d: it must be one of time.Sunday (0) to time.Saturday (6)", firstDay)
	}
	return a
}

// Months returns an assigner of the calendar months of a time zone. A month begins at midnight on
// its first day, unless Offset shifts it.
func Months(zone *time.Location, opts ...Option) Assigner {
	return newCalendar(windowkind.Months, zone, 28*24*time.Hour, opts)
}

// newCalendar takes the length of the shortest window on the local clock.
func newCalendar(kind windowkind.Kind, zone *time.Location, shortest time.Duration, opts []Option) Assigner {
	return newOther(kind, opts, func(a *shape) error {
		if zone == nil {
			return errors.New("the time zone of the windows is nil; use time.UTC or time.LoadLocation")
		}
		if offset := duration(a.offset); offset.Abs() >= shortest {
			return fmt.Errorf("window offset %v: it must be shorter than %v", offset, shortest)
		}
		a.zone = zone
		return nil
	})
}

// Session returns an assigner of sessions. A record at time t opens the window [t, t+gap), and the
// windows of a key that overlap or touch are merged. Two records that are exactly gap apart are
// therefore in one session, and a session ends gap after its last record. gap must be a positive
// whole number of milliseconds.
//
// A record at the end of a session still joins it, so a session is complete when the watermark reaches its end. For
// that, the event time of the operator, of its trigger and of its output is a millisecond behind that of its input.
//
// A record is late only if it joins no session that is still kept and its own window has expired.
func Session(gap time.Duration, opts ...Option) Assigner {
	return newOther(windowkind.Session, opts, func(a *shape) (err error) {
		a.spec.Gap, err = positiveMillis("session gap", gap)
		return err
	})
}

// SessionBy is Session with a gap for each record. T must be the type of the operator's records.
// The function must be safe for concurrent use. Its result is truncated to milliseconds, and a gap
// of less than a millisecond fails the job.
func SessionBy[T any](gap func(T) time.Duration, opts ...Option) Assigner {
	return sessionBy(func(v any) time.Duration { return gap(*v.(*T)) }, gap != nil, reflect.TypeFor[T](), opts)
}

func sessionBy(gap func(any) time.Duration, given bool, records reflect.Type, opts []Option) Assigner {
	return newOther(windowkind.Session, opts, func(a *shape) error {
		if !given {
			return errors.New("the gap function of SessionBy is nil")
		}
		a.spec.GapOf, a.spec.Records = gap, records
		return nil
	})
}

// Count returns an assigner of windows of n consecutive records of a key, in order of arrival. n must be positive. The
// records need no event time, and the span of each window is Forever. The records of an incomplete window stay in
// state; see EmitPartialAtEnd. Without that option, the job logs them as skipped at the end of the input, and counts
// them in recordsNeverFired.
func Count(n int, opts ...Option) Assigner { return SlidingCount(n, n, opts...) }

// SlidingCount is like Count, but a window ends after every slide records of a key and holds the last size records, or
// fewer at the beginning. Both must be positive. The operator keeps up to size records for every key that it has seen.
func SlidingCount(size, slide int, opts ...Option) Assigner {
	return newOther(windowkind.Count, opts, func(a *shape) error {
		if size <= 0 {
			return fmt.Errorf("window of %d records: the number must be positive", size)
		}
		if slide <= 0 {
			return fmt.Errorf("window slide of %d records: it must be positive", slide)
		}
		a.spec.Length, a.spec.Step = int64(size), int64(slide)
		return nil
	})
}

// Global returns an assigner that puts all records of a key into one window, whose span is Forever.
// The records need no event time. The operator needs the option stream.Trigger, and keeps the
// contents until the trigger purges them.
func Global() Assigner {
	return newOther(windowkind.Global, nil, func(*shape) error { return nil })
}

// newOther returns an assigner that is neither tumbling nor sliding. set runs after the options.
func newOther(kind windowkind.Kind, opts []Option, set func(*shape) error) Assigner {
	a := &shape{spec: windowkind.Spec{Kind: kind}, lowest: math.MaxInt64, highest: math.MinInt64}
	a.err = a.apply(opts)
	if a.err == nil {
		a.err = set(a)
	}
	return Assigner{a}
}

func positiveMillis(what string, d time.Duration) (int64, error) {
	if d <= 0 {
		return 0, fmt.Errorf("%s %v: it must be positive", what, d)
	}
	return millis(what, d)
}

func duration(millis int64) time.Duration { return time.Duration(millis) * time.Millisecond }
