//go:build long

package join

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// model is a naive event-time join that never removes a record. Its methods return the results of
// a step with their times.
type model interface {
	push(input int, v rec, wm int64) (results []string, late bool)
	advance(from, to int64) []string
	// keys returns the keys that need state, in any order and with repetitions.
	keys(wm int64) []int64
}

// compareWithModel sends the same random steps to a join and to its model, with restores at other
// parallelisms and on both backends.
func compareWithModel(t *testing.T, rng *rand.Rand, join joiner, states []string, m model) {
	h := start(t, join, streamtest.Parallelism(1+rng.IntN(3)), streamtest.MaxParallelism(8))
	lates := [2]*streamtest.Output[rec]{streamtest.Side(h.Harness, lateFirst), streamtest.Side(h.Harness, lateSecond)}
	keys := 1 + rng.Int64N(6)
	now := int64(-40)
	wm := int64(math.MinInt64)
	const steps = 300
	for step := range steps + 1 {
		var want []string
		switch k := rng.IntN(100); {
		case step == steps:
			h.End()
			want, wm = m.advance(wm, math.MaxInt64), math.MaxInt64
		case k < 86:
			now += rng.Int64N(2)
			input, v := k%2, rec{rng.Int64N(keys), fmt.Sprint([]string{"v", "v", "v", "del"}[rng.IntN(4)], step), now - rng.Int64N(12)}
			[]func(...rec){h.Push, h.PushSecond}[input](v)
			var late bool
			if want, late = m.push(input, v, wm); late {
				lates[input].Expect(v)
			}
			lates[input].Expect()
		case k < 99:
			if to := now - rng.Int64N(10); to > wm {
				h.Watermark(at(to))
				want, wm = m.advance(wm, to), to
			}
		default:
			restore(h, rng)
		}
		got := take(h)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("step %d at the watermark %d: got %q, want %q", step, wm, got, want)
		}
		if step%50 == 0 {
			expectKeys(t, h, states, slices.Compact(slices.Sorted(slices.Values(m.keys(wm))))...)
		}
	}
}

// restore restores a new snapshot with a random parallelism and backend.
func restore(h *harness, rng *rand.Rand) {
	backend := []stream.StateBackend{stream.Heap, stream.Heap, stream.LSM}[rng.IntN(3)]
	h.Restore(h.Snapshot(), streamtest.Parallelism(1+rng.IntN(3)), streamtest.Backend(backend))
}

func forSeeds(t *testing.T, n uint64, test func(t *testing.T, seed uint64, rng *rand.Rand)) {
	for seed := range n {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { test(t, seed, rand.New(rand.NewPCG(seed, 21))) })
	}
}

// intervalModel follows Flink for the inner join: each record has a timer that removes it.
type intervalModel struct {
	lower, upper int64
	outer        [2]bool
	records      []*buffered
}

type buffered struct {
	rec
	input            int
	due              int64
	matched, expired bool
}

func (m *intervalModel) push(input int, v rec, wm int64) (results []string, late bool) {
	if v.At < wm {
		return nil, true
	}
	isOuter := m.outer != [2]bool{}
	own := &buffered{rec: v, input: input, due: v.At + max(0, []int64{m.upper, -m.lower}[input])}
	if isOuter {
		own.due++
	}
	for _, other := range m.records {
		a, b := own, other
		if input == 1 {
			a, b = b, a
		}
		if other.input != input && (isOuter || !other.expired) && a.Key == b.Key && a.At+m.lower <= b.At && b.At <= a.At+m.upper {
			a.matched, b.matched = true, true
			results = append(results, timed(inner(a.rec, b.rec), max(a.At, b.At)))
		}
	}
	m.records = append(m.records, own)
	return results, false
}

func (m *intervalModel) advance(_, to int64) (results []string) {
	for _, v := range m.records {
		if v.expired || v.due > to {
			continue
		}
		v.expired = true
		if m.outer[v.input] && !v.matched {
			var pair [2]*rec
			pair[v.input] = &v.rec
			results = append(results, timed(full(pair[0], pair[1]), v.due))
		}
	}
	return results
}

func (m *intervalModel) keys(int64) (keys []int64) {
	for _, v := range m.records {
		if !v.expired {
			keys = append(keys, v.Key)
		}
	}
	return keys
}

func TestIntervalJoinsAgainstModel(t *testing.T) {
	forSeeds(t, 20, func(t *testing.T, seed uint64, rng *rand.Rand) {
		kind := []string{"inner", "left", "inner", "right", "full"}[seed%5]
		m := &intervalModel{lower: rng.Int64N(16) - 10, outer: [2]bool{kind == "left" || kind == "full", kind == "right" || kind == "full"}}
		m.upper = m.lower + rng.Int64N(10)
		compareWithModel(t, rng, interval(kind, time.Duration(m.lower)*ms, time.Duration(m.upper)*ms, keepLate...), intervalStates, m)
	})
}
