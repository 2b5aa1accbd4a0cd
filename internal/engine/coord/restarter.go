package coord

import (
	"math"
	"time"

	"github.com/weirstream/weir/checkpoint"
)

// Restarter applies a restart strategy: for each failure it decides whether and when the job
// restarts. It reads no clock, and is not safe for concurrent use.
type Restarter struct {
	strategy checkpoint.Restart
	random   func() float64
	// count is the number of restarts; for exponential delay, since the last reset.
	count int
	// recent are the failures within the interval of a failure rate.
	recent []time.Time
	delay  time.Duration
}

// NewRestarter returns a Restarter for r, whose defaults must be filled in (see
// checkpoint.DefaultRestart). random returns numbers in [0, 1) for the jitter.
func NewRestarter(r checkpoint.Restart, random func() float64) *Restarter {
	return &Restarter{strategy: r, random: random}
}

// Failure records that the attempt that started at begin failed at now. It returns the delay before
// the next attempt. ok is false if the job must not restart.
func (r *Restarter) Failure(begin, now time.Time) (delay time.Duration, ok bool) {
	switch s := r.strategy.(type) {
	case checkpoint.FixedDelay:
		return s.Delay, r.countRestart(s.Attempts)
	case checkpoint.FailureRate:
		return s.Delay, r.withinRate(s, now)
	case checkpoint.ExponentialDelay:
		if now.Sub(begin) >= s.ResetAfter {
			r.count, r.delay = 0, 0
		}
		return r.backOff(s), r.countRestart(s.Attempts)
	}
	return 0, false
}

// countRestart counts a restart, or returns false if the limit is reached.
func (r *Restarter) countRestart(attempts int) bool {
	if attempts != checkpoint.Unlimited && r.count >= attempts {
		return false
	}
	r.count++
	return true
}

// withinRate records a failure and reports whether the last Interval had at most Max failures.
func (r *Restarter) withinRate(s checkpoint.FailureRate, now time.Time) bool {
	r.recent = append(r.recent, now)
	for now.Sub(r.recent[0]) >= s.Interval {
		r.recent = r.recent[1:]
		if len(r.recent) == 0 {
			return true // Interval is zero
		}
	}
	return len(r.recent) <= s.Max
}

// backOff returns the next delay. It never exceeds s.Max, even with jitter.
func (r *Restarter) backOff(s checkpoint.ExponentialDelay) time.Duration {
	if r.delay == 0 {
		r.delay = s.Initial
	} else {
		r.delay = clamp(float64(r.delay)*s.Multiplier, s.Max)
	}
	jitter := float64(r.delay) * s.Jitter * (2*r.random() - 1)
	return clamp(float64(r.delay)+jitter, s.Max)
}

func clamp(d float64, bound time.Duration) time.Duration {
	if d >= float64(bound) {
		return bound
	}
	return time.Duration(math.Round(max(d, 0)))
}
