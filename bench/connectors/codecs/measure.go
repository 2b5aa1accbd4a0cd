package main

import (
	"fmt"
	"runtime"
	"slices"

	"github.com/weirstream/weir/bench/internal/process"
)

// group is a set of contenders that do the same work.
type group struct {
	name       string
	contenders []contender
}

// cost is the average cost of one record in one round.
type cost struct{ nanos, allocations, bytes float64 }

// compare prints one line for each contender.
func (g group) compare(rounds, passes int) {
	costs := make([][]cost, len(g.contenders))
	for range rounds {
		for i, c := range g.contenders {
			costs[i] = append(costs[i], c.measure(passes))
		}
	}
	for i, c := range g.contenders {
		var nanos, ratios []float64
		for round, own := range costs[i] {
			nanos = append(nanos, own.nanos)
			ratios = append(ratios, own.nanos/costs[0][round].nanos)
		}
		last := costs[i][rounds-1]
		fmt.Printf("%-44s %6.0f ns %6.2f allocs %5.0f B %6.2f×\n", g.name+" "+c.name, median(nanos), last.allocations, last.bytes, median(ratios))
	}
}

func (c contender) measure(passes int) cost {
	var before, after runtime.MemStats
	runtime.GC() // No contender pays for the garbage of another.
	runtime.ReadMemStats(&before)
	began := process.CPUTime()
	for range passes {
		c.pass()
	}
	spent := process.CPUTime() - began
	runtime.ReadMemStats(&after)
	n := float64(passes * records)
	return cost{float64(spent) / n, float64(after.Mallocs-before.Mallocs) / n, float64(after.TotalAlloc-before.TotalAlloc) / n}
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
