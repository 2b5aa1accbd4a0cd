package main

import (
	"math"
	"slices"
)

// pageWindow identifies a result by its page and window start.
type pageWindow struct {
	page  string
	start int64
}

// answer is the expected result for a page and window.
type answer struct {
	count    int64
	p75, p99 bounds
}

// bounds is an inclusive range of acceptable values.
type bounds struct{ low, high float64 }

func (b bounds) contains(v float64) bool { return b.low <= v && v <= b.high }

// reference is the complete output that the job must produce.
type reference struct {
	windows map[pageWindow]answer
	late    map[string]click
}

func (r *reference) size() int { return len(r.windows) + len(r.late) }

// newReference computes the expected output in memory by sorting the input. It does not use Weir.
func newReference(t *traffic) *reference {
	r := &reference{windows: map[pageWindow]answer{}, late: map[string]click{}}
	byPage := make([][]packedClick, pages)
	for _, c := range distinct(t.clicks) {
		byPage[c.page] = append(byPage[c.page], c)
	}
	for _, cs := range byPage {
		r.addPage(cs)
	}
	for _, c := range t.late {
		r.late[c.id()] = c.click()
	}
	return r
}

// distinct keeps the first record of each request.
func distinct(cs []packedClick) []packedClick {
	seen := make(map[uint32]bool, len(cs))
	var first []packedClick
	for _, c := range cs {
		if !seen[c.request] {
			seen[c.request] = true
			first = append(first, c)
		}
	}
	return first
}

// addPage adds the windows of one page.
func (r *reference) addPage(cs []packedClick) {
	if len(cs) == 0 {
		return
	}
	slices.SortFunc(cs, func(a, b packedClick) int { return int(a.at - b.at) })
	size, slide := windowSize.Milliseconds(), windowSlide.Milliseconds()
	from, to := 0, 0
	first := cs[0].at - cs[0].at%slide - size + slide
	for start := first; start <= cs[len(cs)-1].at; start += slide {
		for from < len(cs) && cs[from].at < start {
			from++
		}
		for to < len(cs) && cs[to].at < start+size {
			to++
		}
		if from < to {
			r.windows[pageWindow{cs[0].pageName(), start}] = newAnswer(cs[from:to])
		}
	}
}

func newAnswer(cs []packedClick) answer {
	latencies := make([]float64, len(cs))
	for i, c := range cs {
		latencies[i] = c.latencyMS()
	}
	slices.Sort(latencies)
	return answer{
		count: int64(len(cs)),
		p75:   percentile(latencies, 0.75),
		p99:   percentile(latencies, 0.99),
	}
}

// percentile returns the acceptable range for quantile q of the sorted values. The range is the
// exact quantile, interpolated between the two closest ranks, plus or minus the sketch's relative
// error and a margin for rounding.
func percentile(sorted []float64, q float64) bounds {
	const rounding = 1e-9
	rank := float64(q * float64(len(sorted)-1)) // The outer conversions keep arm64 from fusing a product with a sum.
	low := int(math.Floor(rank))
	high := min(low+1, len(sorted)-1)
	part := rank - float64(low)
	exact := float64(sorted[low]*(1-part)) + float64(sorted[high]*part)
	return bounds{
		low:  exact * (1 - sketchError) * (1 - rounding),
		high: exact * (1 + sketchError) * (1 + rounding),
	}
}
