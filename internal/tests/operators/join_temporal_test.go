package operators

import (
	"cmp"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testutil/jointest"
	"github.com/weirstream/weir/stream"
)

type temporalModel struct{ jointest.Temporal }

func (m *temporalModel) join(c joinInputs, opts ...stream.Option) texts {
	retention := cmp.Or(millis(m.Retention), stream.KeepForever)
	opts = append(opts, stream.DeleteWhen(rec.deleted), stream.AllowedLateness(millis(m.Lateness)))
	if m.Left {
		return stream.LeftTemporalJoin(c, "join", retention, leftText, opts...)
	}
	return stream.TemporalJoin(c, "join", retention, innerText, opts...)
}

func TestTemporalJoinsAgainstModel(t *testing.T) {
	forSeeds(t, 24, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 21))
		m := &temporalModel{jointest.Temporal{Left: seed%2 == 0}}
		if seed%4 > 1 {
			m.Lateness = 1 + rng.Int64N(12)
		}
		if seed%3 > 0 {
			m.Retention = 1 + rng.Int64N(15)
		}
		compareWithJoinModel(t, rng, m, "records", "versions")
	})
}
