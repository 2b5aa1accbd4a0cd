package splittime

import (
	"math"

	"github.com/weirstream/weir/internal/gotype/erased"
)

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
