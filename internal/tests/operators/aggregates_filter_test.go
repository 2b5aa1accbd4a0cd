//go:build long

package operators

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// rare rejects so many recs that some windows and groups have none.
func rare(b rec) bool { return checkedPrice(b)%7 == 0 }

func (r rec) reading() int64 { return 4e12 + r.N }

// rareModel keeps the prices of all recs, and computes the result from those that rare accepts.
type rareModel struct {
	of func(prices []int64) (stats, bool)
}

func (rareModel) Init(*[]int64) {}
func (rareModel) Kind() string  { return "model" }

func (m rareModel) Add(acc *[]int64, b rec) error { return m.Merge(acc, &[]int64{b.N}) }

func (rareModel) Merge(acc, other *[]int64) error {
	*acc = append(*acc, *other...)
	return nil
}

func (m rareModel) Result(acc *[]int64) (stats, bool) {
	return m.of(slices.DeleteFunc(slices.Clone(*acc), func(p int64) bool { return !rare(rec{N: p}) }))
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

func windowStats[Acc any](in recs, id string, w window.Assigner, a agg.Aggregator[rec, Acc, stats],
	opts ...stream.Option) recs {
	return stream.Aggregate(byKey(in), id, w, a, func(key string, span window.Span, s stats) rec {
		return roundedNote(fmt.Sprint(id, key, span), s)
	}, opts...)
}

func roundedNote(key string, s stats) rec {
	return rec{Key: key, Text: fmt.Sprintf("%d %.7f", s.Count, s.Mean)}
}

// statsEverywhere returns the results of each kind of window and of a running aggregate, and the rows of a table with
// deletions after each rec. It restores the job with other parallelisms and backends.
func statsEverywhere[Acc any](t *testing.T, a agg.Aggregator[rec, Acc, stats]) (results []rec) {
	h := streamtest.New(t, func(in recs) recs {
		rows := table.Latest(stream.KeyBy(in, func(b rec) string { return fmt.Sprint(b.Key, b.N%30) }), "rows",
			stream.DeleteWhen(func(b rec) bool { return b.At%3 == 0 }))
		groups := table.Changes(table.GroupBy(rows, "groups", func(b rec) string { return b.Key }, a), "changes")
		return stream.Union(
			windowStats(in, "tumbling", window.Tumbling(20*ms), a),
			windowStats(in, "sliding", window.Sliding(100*ms, 5*ms), a),
			windowStats(in, "sessions", window.Session(4*ms), a),
			windowStats(in, "count", window.SlidingCount(9, 3), a),
			windowStats(in, "triggered", window.Tumbling(60*ms), a, stream.Trigger(window.CountTrigger(3))),
			stream.RunningAggregate(byKey(in), "running", a, roundedNote),
			stream.Map(groups, func(c table.Change[string, stats]) rec {
				if c.New == nil {
					return rec{Key: "group " + c.Key}
				}
				return roundedNote("group "+c.Key, *c.New)
			}))
	}, streamtest.Timestamps(rec.time), streamtest.MaxParallelism(4))
	r, groups := rand.New(rand.NewPCG(3, 4)), map[string]string{}
	for i := range int64(400) {
		h.Push(rec{Key: fmt.Sprint(r.IntN(3)), N: r.Int64N(1000), At: i + 1 + r.Int64N(15)})
		h.Watermark(time.UnixMilli(i))
		for _, b := range h.Take() {
			if strings.HasPrefix(b.Key, "group") {
				groups[b.Key] = b.Text
			} else {
				results = append(results, b)
			}
		}
		results = append(results, rec{At: i, Text: fmt.Sprint(groups)})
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
	count, deviation := agg.Count[rec](), agg.StdDevPop(rec.reading)
	spread := func(prices []int64) stats { return stats{Count: int64(len(prices)), Mean: twoPassDeviation(prices)} }
	distinct := func(prices []int64) stats {
		return stats{Count: int64(len(slices.Compact(slices.Sorted(slices.Values(prices)))))}
	}
	for name, c := range map[string]struct {
		of      func([]int64) stats
		inside  agg.Aggregator[rec, []byte, stats]
		outside agg.Aggregator[rec, []byte, stats]
	}{
		"merged": {
			spread,
			agg.Fields(agg.Into(countOf, agg.Filter(count, rare)), agg.Into(meanOf, agg.Filter(deviation, rare))),
			agg.Filter(agg.Fields(agg.Into(countOf, count), agg.Into(meanOf, deviation)), rare),
		},
		"retracted": {
			distinct,
			agg.Fields(agg.Into(countOf, agg.Filter(agg.DistinctExact(rec.n), rare))),
			agg.Filter(agg.Fields(agg.Into(countOf, agg.DistinctExact(rec.n))), rare),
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
	plain := agg.Fields(agg.Into(countOf, agg.Count[rec]()))
	inside := agg.Fields(agg.Into(countOf, agg.Filter(agg.Count[rec](), rare)))
	var from []streamtest.Option
	for i, a := range []agg.Aggregator[rec, []byte, stats]{plain, inside, agg.Filter(plain, rare), plain} {
		h := streamtest.New(t, func(in recs) recs {
			return windowStats(in, "count", window.Global(), a, stream.Trigger(window.CountTrigger(2)))
		}, from...)
		h.PushAt(time.UnixMilli(1), rec{N: 7}, rec{N: 8})
		want := roundedNote("", stats{Count: []int64{2, 3, 4, 6}[i]})
		if got := h.Take(); len(got) != 1 || got[0].Text != want.Text {
			t.Errorf("run %d: got %v, want %s", i, got, want.Text)
		}
		from = []streamtest.Option{streamtest.From(h.Snapshot())}
	}
}

func TestPanicOfAConditionIsDiverted(t *testing.T) {
	failed := stream.NewTag[stream.Failure[rec]]("failed")
	a := agg.Fields(agg.Into(countOf, agg.Count[rec]()), agg.Into(meanOf, agg.Filter(agg.Avg(rec.n), rare)))
	h := streamtest.New(t, func(in recs) recs {
		results := windowStats(in, "w", window.Tumbling(time.Second), a, stream.FailuresTo(failed))
		records := stream.Map(stream.SideOutput(results, failed), func(f stream.Failure[rec]) rec { return f.Record })
		return stream.Union(stream.Map(results, func(b rec) rec { return rec{Text: b.Text} }), records)
	}, streamtest.Timestamps(rec.time))
	h.Push(rec{N: 7}, rec{N: badPrice}, rec{N: 8})
	h.End()
	wantSame(t, h.Take(), rec{N: badPrice}, roundedNote("", stats{Count: 2, Mean: 7}))
}

// The Go doc of agg.Last names these windows.
func TestWindowsInWhichReduceKeepsTheLastArrival(t *testing.T) {
	last := agg.Reduce(func(_, b rec) rec { return b })
	for name, c := range map[string]struct {
		windows window.Assigner
		keeps   bool
	}{
		"tumbling": {window.Tumbling(20 * ms), true}, "days": {window.Days(time.UTC), true},
		"session": {window.Session(6 * ms), true}, "count": {window.Count(3), true},
		"sliding count": {window.SlidingCount(3, 1), true},
		"sliding":       {window.Sliding(20*ms, 10*ms), false}, "cumulative": {window.Cumulative(20*ms, 10*ms), false},
	} {
		h := streamtest.New(t, func(in recs) recs {
			return stream.Aggregate(byKey(in), "last", c.windows, last, func(_ string, s window.Span, b rec) rec {
				return rec{N: s.Start, At: b.At}
			})
		}, streamtest.Timestamps(rec.time))
		h.Push(rec{At: 2}, rec{At: 12}, rec{At: 7}) // The third record joins two sessions.
		h.End()
		// The sliding window from 10 ms on lacks the third rec.
		got := slices.DeleteFunc(h.Take(), func(b rec) bool { return b.N == 10 })
		if keeps := len(got) > 0 && got[len(got)-1].At == 7; keeps != c.keeps {
			t.Errorf("%s windows have the results %v", name, got)
		}
	}
}
