package operators

import (
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/stream"
)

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

func (m *intervalModel) join(c joinInputs, opts ...stream.Option) texts {
	lower, upper := millis(m.lower), millis(m.upper)
	switch m.outer {
	case [2]bool{}:
		return stream.IntervalJoin(c, "join", lower, upper, innerText, opts...)
	case [2]bool{true, false}:
		return stream.LeftIntervalJoin(c, "join", lower, upper, leftText, opts...)
	case [2]bool{false, true}:
		return stream.RightIntervalJoin(c, "join", lower, upper, rightText, opts...)
	}
	return stream.FullIntervalJoin(c, "join", lower, upper, pairText, opts...)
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
		if other.input != input && (isOuter || !other.expired) && a.Ref == b.Ref && a.At+m.lower <= b.At && b.At <= a.At+m.upper {
			a.matched, b.matched = true, true
			results = append(results, timed(innerText(a.rec, b.rec), max(a.At, b.At)))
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
			results = append(results, timed(pairText(pair[0], pair[1]), v.due))
		}
	}
	return results
}

func (m *intervalModel) keys(int64) (keys []int64) {
	for _, v := range m.records {
		if !v.expired {
			keys = append(keys, v.Ref)
		}
	}
	return keys
}

func TestIntervalJoinsAgainstModel(t *testing.T) {
	forSeeds(t, 20, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 21))
		kind := []string{"inner", "left", "inner", "right", "full"}[seed%5]
		m := &intervalModel{lower: rng.Int64N(16) - 10, outer: [2]bool{kind == "left" || kind == "full", kind == "right" || kind == "full"}}
		m.upper = m.lower + rng.Int64N(10)
		compareWithJoinModel(t, rng, m, "first", "second")
	})
}
