package operators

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

// latestModel is a naive latest join.
type latestModel struct {
	left               bool
	ttl, wait, now, wm int64
	values             map[int64]arrived
	waiting            []arrived
	results            []string
}

type arrived struct {
	rec
	when int64
}

func (m *latestModel) join(c joinInputs) texts {
	opts := []stream.Option{stream.DeleteWhen(rec.deleted), stream.WaitForValue(millis(m.wait))}
	if m.left {
		return stream.LeftLatestJoin(c, "join", millis(m.ttl), leftText, opts...)
	}
	return stream.LatestJoin(c, "join", millis(m.ttl), innerText, opts...)
}

func (m *latestModel) emit(a rec, b *rec, at int64) {
	if b != nil || m.left {
		m.results = append(m.results, timed(leftText(a, b), at))
	}
}

func (m *latestModel) release(b *rec, ends func(arrived) bool) {
	m.waiting = slices.DeleteFunc(m.waiting, func(a arrived) bool {
		if ends(a) {
			m.emit(a.rec, b, max(a.At, m.wm+1))
		}
		return ends(a)
	})
}

func (m *latestModel) record(a rec) {
	switch v, ok := m.values[a.Ref]; {
	case ok && m.now < v.when+m.ttl:
		m.emit(a, &v.rec, a.At)
	case m.wait == 0:
		m.emit(a, nil, a.At)
	default:
		m.waiting = append(m.waiting, arrived{a, m.now})
	}
}

func (m *latestModel) value(b rec) {
	delete(m.values, b.Ref)
	if !b.deleted() {
		m.values[b.Ref] = arrived{b, m.now}
		m.release(&b, func(a arrived) bool { return a.Ref == b.Ref })
	}
}

func (m *latestModel) advanceClock(d int64) {
	m.now += d
	m.release(nil, func(a arrived) bool { return a.when+m.wait <= m.now })
}

func TestLatestJoinsAgainstModel(t *testing.T) {
	forSeeds(t, 10, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 21))
		m := &latestModel{left: seed%2 == 0, ttl: 1 + rng.Int64N(20), wait: 5 * rng.Int64N(4), wm: math.MinInt64, values: map[int64]arrived{}}
		h := startJoin(t, m.join, streamtest.MaxParallelism(8))
		const steps = 300
		for step := range int64(steps + 1) {
			v := joinRec(rng.Int64N(5), fmt.Sprint([]string{"v", "v", "del"}[rng.IntN(3)], step), step-rng.Int64N(20))
			switch k := rng.IntN(100); {
			case step == steps:
				h.End()
				m.advanceClock(m.wait)
			case k < 50:
				h.Push(v)
				m.record(v)
			case k < 70:
				h.PushSecond(v)
				m.value(v)
			case k < 90:
				h.AdvanceClock(time.Duration(k%5) * ms)
				m.advanceClock(int64(k % 5))
			case k < 99:
				m.wm = step - 10
				h.Watermark(at(m.wm))
			default:
				restoreJoin(h, rng)
			}
			if got, want := sorted(takeTimed(h.Output)), sorted(m.results); !slices.Equal(got, want) {
				t.Fatalf("step %d: got %q, want %q", step, got, want)
			}
			m.results = nil
		}
		expectKeys(t, h, []string{"waiting"})
	})
}
