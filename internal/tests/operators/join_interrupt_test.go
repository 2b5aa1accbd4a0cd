package operators

import (
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jointest"
	"github.com/weirstream/weir/stream"
)

// joinDriver calls the operator of a join as a stage does that waits for a barrier: records arrive while
// timers are still due. A harness always finishes an advance first.
type joinDriver struct {
	t       *testing.T
	op      stage.Operator
	results []string
	// sent is the last watermark whose timers have all fired, and target is the next.
	sent, target int64
	// atRecord is true while a record is processed, whose results may be at the watermark.
	atRecord bool
}

func newJoinDriver(t *testing.T, m joinModel) *joinDriver {
	j := stream.NewJob("test")
	stream.To(m.join(connect(stream.FromSlice(j, "a", []rec{}), stream.FromSlice(j, "b", []rec{}))), "out", connector.Discard[string]())
	g, err := j.Build()
	expect.NoError(t, err)
	node := g.Nodes[slices.IndexFunc(g.Nodes, func(n *graph.Node) bool { return n.ID == "join" })]
	d, pool := &joinDriver{t: t, op: node.Body.(stage.Factory).NewOperator(), sent: math.MinInt64, target: math.MinInt64}, memory.NewPool(0)
	t.Cleanup(func() {
		expect.NoError(t, d.op.Close())
		expect.NoError(t, pool.Close())
	})
	expect.NoError(t, d.op.Connect("", &stage.Receiver{Receive: d.receive}))
	expect.NoError(t, d.op.Open(&stage.Context{
		Context: t.Context(), Operator: "join", Parallelism: 1, MaxParallelism: 2, Pool: pool,
		Logger: slog.New(slog.DiscardHandler), Metrics: new(stage.Metrics), Now: func() int64 { return 0 },
	}))
	return d
}

func (d *joinDriver) receive(b *stage.Rows) error {
	vals := stage.Vals[string](b)
	for i, ts := range b.Times {
		if ts < d.sent || ts == d.sent && !d.atRecord {
			return fmt.Errorf("the result %s at %d follows the watermark %d", vals[i], ts, d.sent)
		}
		d.results = append(d.results, timed(vals[i], ts))
	}
	return nil
}

func (d *joinDriver) push(input int, v rec) {
	to, b := d.op.Input(input == 1), batchtest.Keyed([]rec{v}, []int64{v.At}, rec.ref)
	d.atRecord = true
	expect.NoError(d.t, b.DeliverTo(to))
	expect.NoError(d.t, d.op.Flush())
	d.atRecord = false
}

// step fires at most one timer. Once the target is reached, the newest watermark is the next target.
func (d *joinDriver) step(newest int64) {
	if d.sent == d.target {
		d.target = newest
	}
	if d.sent == d.target {
		return
	}
	more, err := d.op.Advance(d.target, 1)
	expect.NoError(d.t, err)
	expect.NoError(d.t, d.op.Flush())
	if !more {
		d.sent = d.target
	}
}

func TestJoinsOfRecordsDuringAnAdvanceAgainstModel(t *testing.T) {
	forSeeds(t, 30, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 21))
		m := []joinModel{
			&intervalModel{jointest.Interval{Lower: -3}},
			&intervalModel{jointest.Interval{Lower: -2, Upper: 4, Outer: [2]bool{true, true}}},
			&temporalModel{jointest.Temporal{Left: true, Retention: 9}},
			&temporalModel{jointest.Temporal{Left: true}},
		}[seed%4]
		d, wm := newJoinDriver(t, m), int64(math.MinInt64)
		var want []string
		announce := func(to int64) {
			d.op.(stage.Interruptible).Announce(to)
			want, wm = append(want, joinTexts(m.Advance(wm, to))...), to
		}
		for step := range int64(1000) {
			now := step / 3
			switch k := rng.IntN(100); {
			case k < 70:
				v := joinRec(rng.Int64N(6), fmt.Sprint([]string{"v", "v", "del"}[rng.IntN(3)], step), now-rng.Int64N(12))
				d.push(k%2, v)
				results, _ := pushToModel(m, k%2, v, wm)
				want = append(want, results...)
			case k < 76 && now-5 > wm:
				announce(now - 5)
			default:
				d.step(wm)
			}
		}
		for announce(math.MaxInt64); d.sent < wm; {
			d.step(wm)
		}
		slices.Sort(want)
		slices.Sort(d.results)
		if !slices.Equal(d.results, want) {
			t.Errorf("got %q, want %q", d.results, want)
		}
	})
}
