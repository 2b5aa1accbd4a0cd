//go:build long

package operators

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

var (
	a5, a7, a6 = bid{"a", 5, "x", 300}, bid{"a", 7, "y", 100}, bid{"a", 6, "z", 400}
	b1         = bid{"b", 1, "x", 200}
)

func goldenBids(j *stream.Job, gate *jobtest.Gate) bids {
	return jobtest.Script(j, "in", jobtest.R(a5, a5.At), jobtest.R(a7, a7.At), jobtest.R(b1, b1.At), jobtest.Hold[bid](gate), jobtest.R(a6, a6.At))
}

// goldenAggregates has every state of the operators. Only a6 follows the gate.
func goldenAggregates(out *collect.Sink[bid], gate *jobtest.Gate) func(*stream.Job) {
	return func(j *stream.Job) {
		in := goldenBids(j, gate)
		const centuries = 200 * 365 * 24 * time.Hour
		stream.To(stream.Union(highestBid(in), bidSummary(in), topBids(in, 2), bidsInEventTime(in, time.Second),
			stream.Dedupe(bidsByKey(in), "on-wall-clock", centuries)), "out", out)
	}
}

// stopInBatchMode returns a savepoint in which all running results are pending.
func stopInBatchMode(t *testing.T) string {
	gate := jobtest.NewGate()
	return jobtest.StopAtGate(t, local.Options{MaxParallelism: 2, RuntimeMode: stream.Batch}, gate, goldenAggregates(collect.New[bid](), gate))
}

func TestGoldenSnapshot(t *testing.T) {
	fresh := stopInBatchMode(t)
	copied := golden.Copy(t, "testdata/aggregates/batch1", func() string { return fresh })
	for _, path := range []string{fresh, copied} {
		wantGoldenEntries(t, path)
		for _, mode := range []stream.RuntimeMode{stream.Batch, stream.Streaming} {
			wantFinalResults(t, path, mode)
		}
	}
}

func wantFinalResults(t *testing.T, path string, mode stream.RuntimeMode) {
	out, gate := collect.New[bid](), jobtest.NewGate()
	gate.Open()
	jobtest.Run(t, local.Options{Parallelism: 2, RuntimeMode: mode, RestorePath: path}, goldenAggregates(out, gate))
	want := []bid{
		a7, statsNote("a", bidStats{3, 6, []bid{a7}}), topNote("a", []bid{a7, a6}),
		b1, statsNote("b", bidStats{1, 1, []bid{b1}}), topNote("b", []bid{b1}),
	}
	if mode == stream.Batch {
		wantSame(t, out.Values(), want...)
		return
	}
	// The pending results of key a are emitted if their timers fire before a6 arrives.
	optional := map[bid]bool{a7: true, statsNote("a", bidStats{2, 6, []bid{a7}}): true, topNote("a", []bid{a7, a5}): true}
	counts := map[bid]int{}
	for _, b := range out.Values() {
		counts[b]++
		if optional[b] && (b != a7 || counts[b] == 2) {
			want, optional[b] = append(want, b), false
		}
	}
	wantSame(t, out.Values(), want...)
}

// wantGoldenEntries checks what weir inspect shows for the key b.
func wantGoldenEntries(t *testing.T, path string) {
	s, err := savepoint.Open(t.Context(), path)
	expect.NoError(t, err)
	const record = "[{Key b} {Price 1} {Note x} {At 200}]"
	for _, c := range []struct{ operator, state, want string }{
		{"highest", "value", record}, {"highest", "pending", "200"}, {"top", "ranking", record},
		{"in-event-time", "passed", "200"},
	} {
		got := ""
		for e, err := range s.EntriesOf(t.Context(), c.operator, c.state, "b") {
			expect.NoError(t, err)
			got += fmt.Sprint(e.Value)
		}
		if got != c.want {
			t.Errorf("%s/%s holds %s, want %s", c.operator, c.state, got, c.want)
		}
	}
}

// The checked-in snapshot has no schemas, so the restore must read the parts of Fields from its Kind.
func TestGoldenSnapshotInAChangedJob(t *testing.T) {
	type changed struct {
		Best       []bid
		Count, Sum int64
	}
	fields := agg.Fields(
		agg.Into(func(c *changed) *[]bid { return &c.Best }, agg.Top(2, bid.amount)),
		agg.Into(func(c *changed) *int64 { return &c.Count }, agg.Count[bid]()),
		agg.Into(func(c *changed) *int64 { return &c.Sum }, agg.Sum(bid.amount)),
	)
	note := func(key string, c changed) bid { return bid{Key: key, Note: fmt.Sprint(c)} }
	out, gate := collect.New[bid](), jobtest.NewGate()
	gate.Open()
	o := local.Options{RuntimeMode: stream.Batch, RestorePath: golden.Copy(t, "testdata/aggregates/batch1", nil), AllowNonRestoredState: true}
	jobtest.Run(t, o, func(j *stream.Job) {
		in := goldenBids(j, gate)
		stream.To(stream.Union(stream.RunningAggregate(bidsByKey(in), "summary", fields, note), topBids(in, 1), bidsInEventTime(in, 150*time.Millisecond)), "out", out)
	})
	wantSame(t, out.Values(), note("a", changed{[]bid{a7, a6}, 3, 6}), note("b", changed{[]bid{b1}, 1, 0}), topNote("a", []bid{a7}), topNote("b", []bid{b1}))
}

// The restored job asks for another result of the same accumulator.
func TestGoldenVariance(t *testing.T) {
	reading := func(b bid) int64 { return rec{N: b.Price}.reading() }
	type spread = agg.Aggregator[bid, agg.Moments, float64]
	job := func(out *collect.Sink[bid], gate *jobtest.Gate, a spread) func(*stream.Job) {
		return func(j *stream.Job) {
			note := func(key string, _ window.Span, v float64) bid { return bid{Key: key, Note: fmt.Sprint(v)} }
			stream.To(stream.Aggregate(bidsByKey(goldenBids(j, gate)), "spread", window.Tumbling(time.Hour), a, note), "out", out)
		}
	}
	out, gate := collect.New[bid](), jobtest.NewGate()
	path := golden.Copy(t, "testdata/aggregates/variance1", func() string {
		build := job(collect.New[bid](), gate, agg.VariancePop(reading))
		return jobtest.StopAtGate(t, local.Options{MaxParallelism: 2}, gate, build)
	})
	gate.Open()
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: path}, job(out, gate, agg.StdDev(reading)))
	wantSame(t, out.Values(), bid{Key: "a", Note: "1"})
}
