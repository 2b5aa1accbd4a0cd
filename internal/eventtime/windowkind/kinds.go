package windowkind

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
)

// NewSliding implements window.Sliding and window.Tumbling.
func NewSliding(size, slide time.Duration, opts []Option) Assigner {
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

// NewCumulative implements window.Cumulative.
func NewCumulative(size, step time.Duration, opts []Option) Assigner {
	return newOther(Cumulative, opts, func(a *shape) (err error) {
		if a.size, err = PositiveMillis("window size", size); err != nil {
			return err
		}
		if a.slide, err = PositiveMillis("window step", step); err != nil {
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

// NewDays implements window.Days.
func NewDays(zone *time.Location, opts []Option) Assigner {
	return newCalendar(Days, zone, 24*time.Hour, opts)
}

// NewWeeks implements window.Weeks.
func NewWeeks(zone *time.Location, firstDay time.Weekday, opts []Option) Assigner {
	a := newCalendar(Weeks, zone, 7*24*time.Hour, opts)
	a.firstDay = firstDay
	if a.err == nil && (firstDay < time.Sunday || firstDay > time.Saturday) {
		a.err = fmt.Errorf("first day of the week %d: it must be one of time.Sunday (0) to time.Saturday (6)", firstDay)
	}
	return a
}

// NewMonths implements window.Months.
func NewMonths(zone *time.Location, opts []Option) Assigner {
	return newCalendar(Months, zone, 28*24*time.Hour, opts)
}

// newCalendar takes the length of the shortest window on the local clock.
func newCalendar(kind Kind, zone *time.Location, shortest time.Duration, opts []Option) Assigner {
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

// NewSession implements window.Session.
func NewSession(gap time.Duration, opts []Option) Assigner {
	return newOther(Session, opts, func(a *shape) (err error) {
		a.spec.Gap, err = PositiveMillis("session gap", gap)
		return err
	})
}

// NewSessionBy implements window.SessionBy. gap takes a pointer to a record. given is false if the user's function is nil.
func NewSessionBy(gap func(any) time.Duration, given bool, records reflect.Type, opts []Option) Assigner {
	return newOther(Session, opts, func(a *shape) error {
		if !given {
			return errors.New("the gap function of SessionBy is nil")
		}
		a.spec.GapOf, a.spec.Records = gap, records
		return nil
	})
}

// NewCount implements window.SlidingCount and window.Count.
func NewCount(size, slide int, opts []Option) Assigner {
	return newOther(Count, opts, func(a *shape) error {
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

// NewGlobal implements window.Global.
func NewGlobal() Assigner {
	return newOther(Global, nil, func(*shape) error { return nil })
}

// newOther returns an assigner that is neither tumbling nor sliding. set runs after the options.
func newOther(kind Kind, opts []Option, set func(*shape) error) Assigner {
	a := &shape{spec: Spec{Kind: kind}, lowest: math.MaxInt64, highest: math.MinInt64}
	a.err = a.apply(opts)
	if a.err == nil {
		a.err = set(a)
	}
	return Assigner{a}
}

// PositiveMillis returns d in milliseconds, or an error about what unless that is a positive whole number.
func PositiveMillis(what string, d time.Duration) (int64, error) {
	if d <= 0 {
		return 0, fmt.Errorf("%s %v: it must be positive", what, d)
	}
	return millis(what, d)
}

func duration(millis int64) time.Duration { return time.Duration(millis) * time.Millisecond }
