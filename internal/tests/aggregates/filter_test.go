//go:build long

package aggregates

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// rare rejects so many bids that some windows and groups have none.
func rare(b bid) bool { return checkedPrice(b)%7 == 0 }

func (b bid) reading() int64 { return 4e12 + b.Price }

// rareModel keeps the prices of all bids, and computes the result from those that rare accepts.
type rareModel struct {
	of func(prices []int64) (stats, bool)
}

func (rareModel) Init(*[]int64) {}
func (rareModel) Kind() string  { return "model" }

func (m rareModel) Add(acc *[]int64, b bid) error { return m.Merge(acc, &[]int64{b.Price}) }

func (rareModel) Merge(acc, other *[]int64) error {
	*acc = append(*acc, *other...)
	return nil
}

func (m rareModel) Result(acc *[]int64) (stats, bool) {
	return m.of(slices.DeleteFunc(slices.Clone(*acc), func(p int64) bool { return !rare(bid{Price: p}) }))
}

func twoPassDeviation(prices []int64) float64 {
	var sum, squares float64
	for _, p := range prices {
		sum += float64(p)
	}
	for _, p := range prices {
		deviation := float64(p) - sum/float64(len(prices))
		squares += deviation * deviation
	}
	return math.Sqrt(squares / float64(max(len(prices), 1)))
}

func windowStats[Acc any](in bids, id string, w window.Assigner, a agg.Aggregator[bid, Acc, stats],
	opts ...stream.Option) bids {
	return stream.Aggregate(byKey(in), id, w, a, func(key string, span window.Span, s stats) bid {
		return roundedNote(fmt.Sprint(id, key, span), s)
	}, opts...)
}

func roundedNote(key string, s stats) bid {
	return bid{Key: key, Note: fmt.Sprintf("%d %.7f", s.Count, s.Mean)}
}

// statsEverywhere returns the results of each kind of window and of a running aggregate, and the rows of a table with
// deletions after each bid. It restores the job with other parallelisms and backends.
func statsEverywhere[Acc any](t *testing.T, a agg.Aggregator[bid, Acc, stats]) (results []bid) {
	const ms = time.Millisecond
	h := streamtest.New(t, func(in bids) bids {
		rows := table.Latest(stream.KeyBy(in, func(b bid) string { return fmt.Sprint(b.Key, b.Price%30) }), "rows",
			stream.DeleteWhen(func(b bid) bool { return b.At%3 == 0 }))
		groups := table.Changes(table.GroupBy(rows, "groups", func(b bid) string { return b.Key }, a), "changes")
		return stream.Union(
			windowStats(in, "tumbling", window.Tumbling(20*ms), a),
			windowStats(in, "sliding", window.Sliding(100*ms, 5*ms), a),
			windowStats(in, "sessions", window.Session(4*ms), a),
			windowStats(in, "count", window.SlidingCount(9, 3), a),
			windowStats(in, "triggered", window.Tumbling(60*ms), a, stream.Trigger(window.CountTrigger(3))),
			stream.RunningAggregate(byKey(in), "running", a, roundedNote),
			stream.Map(groups, func(c table.Change[string, stats]) bid {
				if c.New == nil {
					return bid{Key: "group " + c.Key}
				}
				return roundedNote("group "+c.Key, *c.New)
			}))
	}, streamtest.Timestamps(bid.time), streamtest.MaxParallelism(4))
	r, groups := rand.New(rand.NewPCG(3, 4)), map[string]string{}
	for i := range int64(400) {
		h.Push(bid{Key: fmt.Sprint(r.IntN(3)), Price: r.Int64N(1000), At: i + 1 + r.Int64N(15)})
		h.Watermark(time.UnixMilli(i))
		for _, b := range h.Take() {
			if strings.HasPrefix(b.Key, "group") {
				groups[b.Key] = b.Note
			} else {
				results = append(results, b)
			}
		}
		results = append(results, bid{At: i, Note: fmt.Sprint(groups)})
		if i%100 == 5 {
			backend := []stream.StateBackend{stream.LSM, stream.Heap}[i/100%2]
			h.Restore(h.Snapshot(), streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backend))
		}
	}
	h.End()
	return append(results, h.Take()...)
}

func countOf(s *stats) *int64  { return &s.Count }
func meanOf(s *stats) *float64 { return &s.Mean }

func TestFilterAndVarianceAgainstModel(t *testing.T) {
	t.Parallel()
	count, deviation := agg.Count[bid](), agg.StdDevPop(bid.reading)
	spread := func(prices []int64) stats { return stats{Count: int64(len(prices)), Mean: twoPassDeviation(prices)} }
	distinct := func(prices []int64) stats {
		return stats{Count: int64(len(slices.Compact(slices.Sorted(slices.Values(prices)))))}
	}
	for name, c := range map[string]struct {
		of      func([]int64) stats
		inside  agg.Aggregator[bid, []byte, stats]
		outside agg.Aggregator[bid, []byte, stats]
	}{
		"merged": {
			spread,
			agg.Fields(agg.Into(countOf, agg.Filter(count, rare)), agg.Into(meanOf, agg.Filter(deviation, rare))),
			agg.Filter(agg.Fields(agg.Into(countOf, count), agg.Into(meanOf, deviation)), rare),
		},
		"retracted": {
			distinct,
			agg.Fields(agg.Into(countOf, agg.Filter(agg.DistinctExact(bid.amount), rare))),
			agg.Filter(agg.Fields(agg.Into(countOf, agg.DistinctExact(bid.amount))), rare),
		},
	} {
		t.Run(name, func(t *testing.T) {
			always := rareModel{func(p []int64) (stats, bool) { return c.of(p), true }}
			wantSame(t, statsEverywhere(t, c.inside), statsEverywhere(t, always)...)
			unlessEmpty := rareModel{func(p []int64) (stats, bool) { return c.of(p), len(p) > 0 }}
			wantSame(t, statsEverywhere(t, c.outside), statsEverywhere(t, unlessEmpty)...)
		})
	}
}

func TestConditionChangesAtARestore(t *testing.T) {
	plain := agg.Fields(agg.Into(countOf, agg.Count[bid]()))
	inside := agg.Fields(agg.Into(countOf, agg.Filter(agg.Count[bid](), rare)))
	var from []streamtest.Option
	for i, a := range []agg.Aggregator[bid, []byte, stats]{plain, inside, agg.Filter(plain, rare), plain} {
		h := streamtest.New(t, func(in bids) bids {
			return windowStats(in, "count", window.Global(), a, stream.Trigger(window.CountTrigger(2)))
		}, from...)
		h.PushAt(time.UnixMilli(1), bid{Price: 7}, bid{Price: 8})
		want := roundedNote("", stats{Count: []int64{2, 3, 4, 6}[i]})
		if got := h.Take(); len(got) != 1 || got[0].Note != want.Note {
			t.Errorf("run %d: got %v, want %s", i, got, want.Note)
		}
		from = []streamtest.Option{streamtest.From(h.Snapshot())}
	}
}

func TestPanicOfAConditionIsDiverted(t *testing.T) {
	failed := stream.NewTag[stream.Failure[bid]]("failed")
	a := agg.Fields(agg.Into(countOf, agg.Count[bid]()), agg.Into(meanOf, agg.Filter(agg.Avg(bid.amount), rare)))
	h := streamtest.New(t, func(in bids) bids {
		results := windowStats(in, "w", window.Tumbling(time.Second), a, stream.FailuresTo(failed))
		records := stream.Map(stream.SideOutput(results, failed), func(f stream.Failure[bid]) bid { return f.Record })
		return stream.Union(stream.Map(results, func(b bid) bid { return bid{Note: b.Note} }), records)
	}, streamtest.Timestamps(bid.time))
	h.Push(bid{Price: 7}, bid{Price: badPrice}, bid{Price: 8})
	h.End()
	wantSame(t, h.Take(), bid{Price: badPrice}, roundedNote("", stats{Count: 2, Mean: 7}))
}

// The restored job asks for another result of the same accumulator.
func TestGoldenVariance(t *testing.T) {
	type spread = agg.Aggregator[bid, agg.Moments, float64]
	job := func(out *collect.Sink[bid], gate *jobtest.Gate, a spread) func(*stream.Job) {
		return func(j *stream.Job) {
			note := func(key string, _ window.Span, v float64) bid { return bid{Key: key, Note: fmt.Sprint(v)} }
			stream.To(stream.Aggregate(byKey(goldenInput(j, gate)), "spread", window.Tumbling(time.Hour), a, note), "out", out)
		}
	}
	out, gate := collect.New[bid](), jobtest.NewGate()
	path := golden.Copy(t, "testdata/golden/variance1", func() string {
		build := job(collect.New[bid](), gate, agg.VariancePop(bid.reading))
		return jobtest.StopAtGate(t, local.Options{MaxParallelism: 2}, gate, build)
	})
	gate.Open()
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: path}, job(out, gate, agg.StdDev(bid.reading)))
	wantSame(t, out.Values(), bid{Key: "a", Note: "1"})
}

// The Go doc of agg.Last names these windows.
func TestWindowsInWhichReduceKeepsTheLastArrival(t *testing.T) {
	const ms = time.Millisecond
	last := agg.Reduce(func(_, b bid) bid { return b })
	for name, c := range map[string]struct {
		windows window.Assigner
		keeps   bool
	}{
		"tumbling": {window.Tumbling(20 * ms), true}, "days": {window.Days(time.UTC), true},
		"session": {window.Session(6 * ms), true}, "count": {window.Count(3), true},
		"sliding count": {window.SlidingCount(3, 1), true},
		"sliding":       {window.Sliding(20*ms, 10*ms), false}, "cumulative": {window.Cumulative(20*ms, 10*ms), false},
	} {
		h := streamtest.New(t, func(in bids) bids {
			return stream.Aggregate(byKey(in), "last", c.windows, last, func(_ string, s window.Span, b bid) bid {
				return bid{Price: s.Start, At: b.At}
			})
		}, streamtest.Timestamps(bid.time))
		h.Push(bid{At: 2}, bid{At: 12}, bid{At: 7}) // The third bid joins two sessions.
		h.End()
		// The sliding window from 10 ms on lacks the third bid.
		got := slices.DeleteFunc(h.Take(), func(b bid) bool { return b.Price == 10 })
		if keeps := len(got) > 0 && got[len(got)-1].At == 7; keeps != c.keeps {
			t.Errorf("%s windows have the results %v", name, got)
		}
	}
}
