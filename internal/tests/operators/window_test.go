package operators

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestWindowsAgainstModel(t *testing.T) {
	forSeeds(t, 120, func(t *testing.T, seed uint64) { compareWithWindowModel(t, windowtest.RandomSetup, int(seed), false) })
}

// One key has hundreds of windows, so that its rows are in a tree and its triggers have an agenda.
func TestWindowsOfAHotKeyAgainstModel(t *testing.T) {
	forSeeds(t, ifLong(40, 6), func(t *testing.T, seed uint64) { compareWithWindowModel(t, windowtest.RandomSetup, int(seed), true) })
}

func TestCustomWindowsAgainstModel(t *testing.T) {
	forSeeds(t, 60, func(t *testing.T, seed uint64) { compareWithWindowModel(t, customSetup, int(seed), false) })
}

func TestCustomWindowsOfAHotKeyAgainstModel(t *testing.T) {
	forSeeds(t, ifLong(20, 6), func(t *testing.T, seed uint64) { compareWithWindowModel(t, customSetup, int(seed), true) })
}

func customSetup(r *rand.Rand) windowtest.Setup {
	return windowtest.RandomCustomSetup(r, windowtest.GapOf)
}

func compareWithWindowModel(t *testing.T, draw func(*rand.Rand) windowtest.Setup, seed int, hot bool) {
	r := rand.New(rand.NewPCG(uint64(seed), 21))
	s, o := draw(r), windowtest.Operators[seed%len(windowtest.Operators)]
	records, keys, stretch := int64(120), 3, int64(1)
	if hot {
		for !windowkind.Assigner(s.Assigner).Spec().EventTime() {
			s = draw(r)
		}
		records, keys, stretch = 700, 1, 200
		s.Lateness *= stretch
		o = windowtest.Operators[1+seed%(len(windowtest.Operators)-1)] // The first operator takes only 256 ids.
	}
	m := windowtest.NewModel(s)
	choices := backends[:1]
	if seed%5 == 0 {
		choices = backends
	}
	h := streamtest.New(t, func(in stream.Stream[windowtest.Record]) texts {
		return o.Op(in, "windows", s.Assigner, s.Options()...)
	},
		streamtest.Parallelism(1+r.IntN(2)), streamtest.MaxParallelism(4))
	compare := func(step string) {
		got := takeTimed(h.Output)
		slices.Sort(got)
		var want []string
		for _, r := range m.Out {
			want = append(want, timed(windowtest.SortedResult(r.Key, r.Span, r.IDs), r.At))
		}
		slices.Sort(want)
		if !slices.Equal(got, want) || h.Late() != m.Late {
			t.Fatalf("%s of %v, trigger %s, lateness %d, after %s:\n got %q, %d late\nwant %q, %d late", o.Name, s.Assigner,
				m.Trigger.Kind(), s.Lateness, step, got, h.Late(), want, m.Late)
		}
		m.Out = nil
	}
	at, disorder, delay := int64(-40), 1+r.Int64N(60*stretch), r.Int64N(50*stretch)
	for id := range records {
		at += r.Int64N(4)
		v, ts := windowtest.Record{Key: fmt.Sprint("k", r.IntN(keys)), ID: id, Gap: 1 + r.Int64N(9)}, at-r.Int64N(disorder)
		h.PushAt(time.UnixMilli(ts), v)
		m.Add(v, ts)
		compare(fmt.Sprint("the record ", v, " at ", ts))
		switch n := r.IntN(60); {
		case n < 12:
			h.Watermark(time.UnixMilli(at - delay))
			m.Advance(at - delay)
			compare(fmt.Sprint("the watermark ", m.Watermark))
		case n < 36:
			to := m.Now + r.Int64N(8)
			h.AdvanceClock(time.Duration(to-m.Now) * ms)
			m.Fire(1, to)
			m.Now = to
			compare(fmt.Sprint("the clock reached ", to))
		case n == 36 && (!hot || id%4 == 0):
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(choices[r.IntN(len(choices))]))
			m.Late = 0
			compare("a restore")
		}
	}
	h.End()
	m.End()
	compare("the end")
}
