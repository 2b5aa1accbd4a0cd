package windowtest

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

const ms = time.Millisecond

// Setup is a random choice of windows.
type Setup struct {
	Assigner window.Assigner
	// WindowsOf returns the windows of a record at a time. It is nil for count windows.
	WindowsOf           func(r Record, t int64) []window.Span
	Merging, Processing bool
	Global, Partial     bool
	Custom              bool
	Size, Slide         int
	// Trigger is nil for the default.
	Trigger  window.Trigger
	Lateness int64
}

// Options returns the lateness and the trigger as options of an operator.
func (s Setup) Options() []stream.Option {
	opts := []stream.Option{stream.AllowedLateness(time.Duration(s.Lateness) * ms)}
	if s.Trigger != nil {
		opts = append(opts, stream.Trigger(s.Trigger))
	}
	return opts
}

// FixedWindows returns the windows whose start is offset plus a multiple of period, and whose length
// is one of lengths.
func FixedWindows(period, offset int64, lengths ...int64) func(Record, int64) []window.Span {
	return func(_ Record, t int64) (ws []window.Span) {
		for start := t - slices.Max(lengths); start <= t; start++ {
			for _, n := range lengths {
				if (start-offset)%period == 0 && t < start+n {
					ws = append(ws, window.Span{Start: start, End: start + n})
				}
			}
		}
		return ws
	}
}

// RandomSetup returns windows of any kind, with a lateness and a trigger where the kind allows them.
func RandomSetup(r *rand.Rand) Setup { return RandomSetupFor(r, GapOf) }

// RandomSetupFor is RandomSetup for records of another type. gap takes the place of GapOf.
func RandomSetupFor[T any](r *rand.Rand, gap func(T) time.Duration) (s Setup) {
	var opts []window.Option
	kind := r.IntN(8)
	s.Processing = kind < 6 && r.IntN(4) == 0
	if s.Processing {
		opts = append(opts, window.ProcessingTime())
	}
	s.Partial = kind == 6 && r.IntN(2) == 0
	if s.Partial {
		opts = append(opts, window.EmitPartialAtEnd())
	}
	a, b := 2+r.Int64N(12), 2+r.Int64N(8)
	d := func(n int64) time.Duration { return time.Duration(n) * ms }
	switch kind {
	case 0:
		s.Assigner, s.WindowsOf = window.Tumbling(d(a), append(opts, window.Offset(ms))...), FixedWindows(a, 1, a)
	case 1:
		s.Assigner, s.WindowsOf = window.Sliding(d(a), d(b), opts...), FixedWindows(b, 0, a)
	case 2:
		s.Assigner, s.WindowsOf = window.Cumulative(d(4*b), d(b), append(opts, window.Offset(-3*ms))...), FixedWindows(4*b, -3, b, 2*b, 3*b, 4*b)
	case 3, 4:
		s.Assigner, s.Merging = window.Session(d(b), opts...), true
		s.WindowsOf = func(_ Record, t int64) []window.Span { return []window.Span{{Start: t, End: t + b}} }
	case 5:
		s.Assigner, s.Merging = window.SessionBy(gap, opts...), true
		s.WindowsOf = func(r Record, t int64) []window.Span { return []window.Span{{Start: t, End: t + r.Gap}} }
	case 6:
		s.Size, s.Slide = 1+r.IntN(6), 1+r.IntN(6)
		s.Assigner = window.SlidingCount(s.Size, s.Slide, opts...)
		return s
	case 7:
		s.Assigner, s.Global = window.Global(), true
		s.WindowsOf = func(Record, int64) []window.Span { return []window.Span{window.Forever()} }
	}
	return s.withRandomOptions(r)
}

// withRandomOptions may add a lateness and a trigger.
func (s Setup) withRandomOptions(r *rand.Rand) Setup {
	if !s.Processing && !s.Global && r.IntN(2) == 0 {
		s.Lateness = r.Int64N(20)
	}
	if s.Global || r.IntN(2) == 0 {
		triggers := []window.Trigger{window.CountTrigger(2), window.EarlyEventTime(3 * ms), window.EarlyProcessingTime(4 * ms), window.EventTimeTrigger()}
		if s.Processing {
			triggers[3] = window.ProcessingTimeTrigger()
		}
		s.Trigger = triggers[r.IntN(len(triggers))]
		if r.IntN(2) == 0 {
			s.Trigger = window.Purging(s.Trigger)
		}
	}
	return s
}
