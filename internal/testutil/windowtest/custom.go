package windowtest

import (
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/window"
)

// periodAt returns the tumbling window of a length that contains t.
func periodAt(t, length int64) window.Span {
	start := t - (t%length+length)%length
	return window.Span{Start: start, End: start + length}
}

// PeriodOf returns a function for window.By that gives each record a tumbling window of its own length. Such windows
// overlap, nest, and share starts and ends.
func PeriodOf[T any](length func(T) time.Duration) func(T, time.Time) (start, end time.Time) {
	return func(record T, at time.Time) (start, end time.Time) {
		w := periodAt(at.UnixMilli(), length(record).Milliseconds())
		return w.StartTime(), w.EndTime()
	}
}

// RandomCustomSetup is RandomSetupFor for window.By.
func RandomCustomSetup[T any](r *rand.Rand, gap func(T) time.Duration) Setup {
	s := Setup{Processing: r.IntN(4) == 0}
	return AsCustom(s, 1+r.Int64N(4), gap).withRandomOptions(r)
}

// AsCustom replaces windows with fixed bounds by those of window.By. The window of a record is factor times as long as
// its gap.
func AsCustom[T any](s Setup, factor int64, gap func(T) time.Duration) Setup {
	var opts []window.Option
	if s.Processing {
		opts = append(opts, window.ProcessingTime())
	}
	s.Custom = true
	s.Assigner = window.By(PeriodOf(func(record T) time.Duration { return time.Duration(factor) * gap(record) }), opts...)
	s.WindowsOf = func(v Record, t int64) []window.Span { return []window.Span{periodAt(t, factor*v.Gap)} }
	return s
}
