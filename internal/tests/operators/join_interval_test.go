package operators

import (
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testutil/jointest"
	"github.com/weirstream/weir/stream"
)

type intervalModel struct{ jointest.Interval }

func (m *intervalModel) join(c joinInputs, opts ...stream.Option) texts {
	lower, upper := millis(m.Lower), millis(m.Upper)
	switch m.Outer {
	case [2]bool{}:
		return stream.IntervalJoin(c, "join", lower, upper, innerText, opts...)
	case [2]bool{true, false}:
		return stream.LeftIntervalJoin(c, "join", lower, upper, leftText, opts...)
	case [2]bool{false, true}:
		return stream.RightIntervalJoin(c, "join", lower, upper, rightText, opts...)
	}
	return stream.FullIntervalJoin(c, "join", lower, upper, pairText, opts...)
}

func TestIntervalJoinsAgainstModel(t *testing.T) {
	forSeeds(t, 20, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 21))
		kind := []string{"inner", "left", "inner", "right", "full"}[seed%5]
		m := &intervalModel{jointest.Interval{Lower: rng.Int64N(16) - 10,
			Outer: [2]bool{kind == "left" || kind == "full", kind == "right" || kind == "full"}}}
		m.Upper = m.Lower + rng.Int64N(10)
		compareWithJoinModel(t, rng, m, "first", "second")
	})
}
