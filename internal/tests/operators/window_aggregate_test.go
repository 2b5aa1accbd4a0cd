package operators

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// stats is the result of an aggregator with several fields.
type stats struct {
	Count int64
	Mean  float64
	Best  []rec
}

func statsOf() agg.Aggregator[rec, []byte, stats] {
	return agg.Fields(
		agg.Into(func(s *stats) *int64 { return &s.Count }, agg.Count[rec]()),
		agg.Into(func(s *stats) *float64 { return &s.Mean }, agg.Avg(rec.score)),
		agg.Into(func(s *stats) *[]rec { return &s.Best }, agg.Top(1, rec.n)),
	)
}

func statsText(key string, s stats) rec { return rec{Key: key, Text: fmt.Sprint(s)} }

func expectedStats(all []rec) stats {
	sum := 0.0
	for _, b := range all {
		sum += b.score()
	}
	return stats{int64(len(all)), sum / float64(len(all)), best(all, 1)}
}

// Sliding windows merge the accumulators of Fields and Top in state memory.
func TestFieldsInSlidingWindows(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	h := streamtest.New(t, func(in recs) recs {
		return stream.Aggregate(byKey(in), "stats", window.Sliding(40*time.Millisecond, 10*time.Millisecond), statsOf(),
			func(key string, w window.Span, s stats) rec { return statsText(fmt.Sprint(key, w.End), s) })
	}, streamtest.Timestamps(rec.time), streamtest.MaxParallelism(4))
	windows := map[string][]rec{}
	for i := range int64(300) {
		b := rec{Key: string(rune('a' + r.IntN(3))), N: r.Int64N(5), Text: fmt.Sprintf("%*d", r.IntN(200), i), At: i + r.Int64N(30)}
		for end := b.At/10*10 + 10; end <= b.At+40; end += 10 {
			key := fmt.Sprint(b.Key, end)
			windows[key] = append(windows[key], b)
		}
		h.Push(b)
		h.Watermark(time.UnixMilli(i))
		if i == 200 {
			h.Restore(h.Snapshot(), streamtest.Parallelism(2), streamtest.Backend(stream.LSM))
		}
	}
	h.End()
	var want []rec
	for key, all := range windows {
		want = append(want, statsText(key, expectedStats(all)))
	}
	equal(t, "results", sortedTexts(h.Take()), sortedTexts(want)...)
}

// Collect and DistinctExact keep all values, through merged slices and restores on both backends.
func TestValuesInWindows(t *testing.T) {
	const slide = 10
	note := func(b rec) string { return b.Text }
	for _, size := range []int64{slide, 4 * slide} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			windows := window.Sliding(time.Duration(size)*time.Millisecond, slide*time.Millisecond)
			if size == slide {
				windows = window.Tumbling(slide * time.Millisecond)
			}
			result := func(key string, end int64, v any) rec { return rec{Key: key, At: end, Text: fmt.Sprintf("%#v", v)} }
			h := streamtest.New(t, func(in recs) recs {
				return stream.Union(
					stream.Aggregate(byKey(in), "collect", windows, agg.Collect(note),
						func(key string, w window.Span, notes []string) rec { return result(key, w.End, notes) }),
					stream.Aggregate(byKey(in), "distinct", windows, agg.DistinctExact(note),
						func(key string, w window.Span, n int64) rec { return result(key, w.End, n) }))
			}, streamtest.Timestamps(rec.time), streamtest.MaxParallelism(4))
			r := rand.New(rand.NewPCG(6, 6))
			groups := map[rec][]rec{} // by the key and the end of the window
			for i := range int64(600) {
				b := rec{Key: string(rune('a' + r.IntN(2))), Text: strings.Repeat("x", r.IntN(150)), At: i/6 + r.Int64N(30)}
				for end := b.At/slide*slide + slide; end <= b.At+size; end += slide {
					group := rec{Key: b.Key, At: end}
					groups[group] = append(groups[group], b)
				}
				h.Push(b)
				h.Watermark(time.UnixMilli(i/6 - 1))
				switch i {
				case 200:
					h.Restore(h.Snapshot(), streamtest.Parallelism(2), streamtest.Backend(stream.LSM))
				case 400:
					h.Restore(h.Snapshot(), streamtest.Parallelism(1), streamtest.Backend(stream.Heap))
				}
			}
			h.End()
			var want []rec
			for group, all := range groups {
				slices.SortStableFunc(all, func(a, b rec) int { return int(a.At/slide - b.At/slide) })
				var notes []string
				for _, b := range all {
					notes = append(notes, b.Text)
				}
				distinct := slices.Compact(slices.Sorted(slices.Values(notes)))
				want = append(want, result(group.Key, group.At, notes), result(group.Key, group.At, len(distinct)))
			}
			equal(t, "results", sortedTexts(h.Take()), sortedTexts(want)...)
		})
	}
}
