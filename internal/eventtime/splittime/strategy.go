package splittime

import (
	"math"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// None and End are as in package watermark.
const (
	None int64 = math.MinInt64
	End  int64 = math.MaxInt64
)

// Strategy is the part of a watermark.Strategy that a Tracker needs.
type Strategy struct {
	// Identity is Saved.Strategy.
	Identity string
	// Generate creates the generator of a split. It is nil if the strategy makes no watermarks, and so is Records.
	Generate func() Generator
	Records  *erased.Type
	// Idle and WallLag are the arguments of Idle and FollowWallClock, or 0.
	Idle, WallLag int64
	// MaxAhead applies if LimitsAhead is true. Otherwise the default does.
	MaxAhead    int64
	LimitsAhead bool
}

const (
	// defaultMaxAhead covers the differences between clocks that are set correctly. Records that are this far ahead can
	// shorten the out-of-orderness bound by as much.
	defaultMaxAhead = int64(time.Second / time.Millisecond)
	// unsetClock is the time before which the clock of a test harness, which begins in 1970, counts as never set.
	unsetClock = int64(365 * 24 * time.Hour / time.Millisecond)
)

// MaxAheadAt returns how far a record may be ahead at the given wall clock. Any real date is ahead of a clock that is not
// set, so the default does not apply then.
func MaxAheadAt(wall int64, option *int64) int64 {
	switch {
	case option != nil:
		return *option
	case wall < unsetClock:
		return math.MaxInt64
	}
	return defaultMaxAhead
}

func (s *Strategy) maxAheadAt(wall int64) int64 {
	if s.LimitsAhead {
		return s.MaxAhead
	}
	return MaxAheadAt(wall, nil)
}

// Limit returns the latest timestamp that may move the watermark at the given wall clock.
func (s *Strategy) Limit(wall int64) int64 { return after(wall, s.maxAheadAt(wall)) }

// after is t + d, at most the largest time; d is not negative.
func after(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return math.MaxInt64
	}
	return t + d
}

// Generator is a watermark.Generator without the type of its records.
type Generator interface {
	OnBatch(vals erased.Slice, times []int64) (taken int, forward bool)
	Current() int64
}

// NewBounded returns the generator of watermark.Bounded.
func NewBounded(bound int64) Generator { return &bounded{highest: None, bound: bound} }

// bounded trails the greatest timestamp by bound and a millisecond.
type bounded struct{ highest, bound int64 }

func (g *bounded) OnBatch(_ erased.Slice, times []int64) (int, bool) {
	h := g.highest
	for _, t := range times {
		h = max(h, t)
	}
	g.highest = h
	return len(times), false
}

func (g *bounded) Current() int64 {
	if g.highest <= math.MinInt64+g.bound {
		return None
	}
	return g.highest - g.bound - 1
}
