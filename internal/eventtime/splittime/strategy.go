package splittime

import (
	"math"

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
	// MaxAhead applies if LimitsAhead is true.
	MaxAhead    int64
	LimitsAhead bool
}

// limit is the latest timestamp that may move the watermark at the given wall
// clock.
func (s *Strategy) limit(wall int64) int64 {
	if !s.LimitsAhead {
		return math.MaxInt64
	}
	return after(wall, s.MaxAhead)
}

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
