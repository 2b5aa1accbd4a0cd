//go:build long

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
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// priceCounts counts the recs of each price in a map, which Init leaves nil. It is commutative.
type priceCounts struct{}

func (priceCounts) Init(*map[string]int64) {}
func (priceCounts) Kind() string           { return "prices" }

func (c priceCounts) Add(acc *map[string]int64, b rec) error {
	return c.Merge(acc, &map[string]int64{fmt.Sprint(checkedPrice(b) % 5): 1})
}

func (priceCounts) Merge(acc, other *map[string]int64) error {
	if *acc == nil {
		*acc = map[string]int64{}
	}
	for price, n := range *other {
		(*acc)[price] += n
	}
	return nil
}

func (priceCounts) Result(acc *map[string]int64) (string, bool) { return fmt.Sprint(*acc), true }

// everyAggregate has each kind of operator that takes an aggregator. The note of a result names its operator.
func everyAggregate[Acc, R any](a agg.Aggregator[rec, Acc, R], text func(R) string) func(recs) recs {
	return func(in recs) recs {
		windows := func(id string, w window.Assigner, opts ...stream.Option) recs {
			return stream.Aggregate(byKey(in), id, w, a, func(key string, s window.Span, r R) rec {
				return rec{Key: key, Text: fmt.Sprint(id, s, text(r))}
			}, opts...)
		}
		rows := table.Latest(stream.KeyBy(in, func(b rec) string { return fmt.Sprint(b.Key, b.N%50) }), "rows")
		groups := table.Changes(table.GroupBy(rows, "groups", func(b rec) string { return b.Key }, a), "changes")
		return stream.Union(
			windows("tumbling", window.Tumbling(40*time.Millisecond), stream.AllowedLateness(10*time.Millisecond)),
			windows("sliding", window.Sliding(200*time.Millisecond, 10*time.Millisecond)),
			windows("sessions", window.Session(6*time.Millisecond)),
			windows("triggered", window.Tumbling(time.Second), stream.Trigger(window.CountTrigger(7))),
			stream.RunningAggregate(byKey(in), "running", a, func(key string, r R) rec { return rec{Key: key, Text: "running" + text(r)} }),
			stream.FlatMap(groups, func(c table.Change[string, R], emit func(rec)) {
				if c.Old == nil || text(*c.Old) != text(*c.New) { // The result of the model changes with each row.
					emit(rec{Key: c.Key, Text: "groups" + text(*c.New)})
				}
			}))
	}
}

// resultsThroughRestores returns the sorted results for a seeded input, with restores into both backends.
func resultsThroughRestores(t *testing.T, job func(recs) recs) (results []string) {
	r := rand.New(rand.NewPCG(79, 1))
	h := streamtest.New(t, job)
	for i := range int64(600) {
		h.PushAt(time.UnixMilli(i+r.Int64N(12)), rec{Key: fmt.Sprint(r.IntN(3)), N: r.Int64N(1000), Text: fmt.Sprint(i)})
		h.Watermark(time.UnixMilli(i + 2))
		for _, b := range h.Take() {
			results = append(results, fmt.Sprint(i, b))
		}
		if i%150 == 100 {
			backend := []stream.StateBackend{stream.LSM, stream.Heap}[i/150%2]
			h = h.Restore(h.Snapshot(), streamtest.Backend(backend), streamtest.Parallelism([]int{16, 1, 3, 2}[i/150]))
		}
	}
	slices.Sort(results)
	return results
}

func TestAccumulatorsWithPointersEqualTheModel(t *testing.T) {
	t.Parallel()
	// The function is associative but not commutative.
	combine := func(a, b rec) rec { return rec{Key: a.Key, N: a.N + b.N, Text: b.Text} }
	type stats struct {
		Combined rec
		Both     agg.Both[string, rec]
	}
	describe := func(s stats) string { return fmt.Sprint(s.Combined, s.Both.First, s.Both.Second) }
	model := func(all []rec) (s stats) {
		counts := map[string]int64{}
		s.Combined = rec{Key: all[0].Key}
		for _, b := range all {
			s.Combined = combine(s.Combined, b)
			counts[fmt.Sprint(b.N%5)]++
		}
		s.Both.First, s.Both.Second = fmt.Sprint(counts), s.Combined
		return s
	}
	byModel := func(text func(stats) string) func(recs) recs {
		return everyAggregate(agg.Collect(func(b rec) rec { return b }), func(all []rec) string { return text(model(all)) })
	}
	fields := agg.Fields(
		agg.Into(func(s *stats) *rec { return &s.Combined }, agg.Reduce(combine)),
		agg.Into(func(s *stats) *agg.Both[string, rec] { return &s.Both }, agg.Pair(priceCounts{}, agg.Reduce(combine))))
	for name, jobs := range map[string][2]func(recs) recs{
		"Reduce": {everyAggregate(agg.Reduce(combine), func(b rec) string { return fmt.Sprint(b) }), byModel(func(s stats) string { return fmt.Sprint(s.Combined) })},
		"own":    {everyAggregate(priceCounts{}, strings.Clone), byModel(func(s stats) string { return s.Both.First })},
		"nested": {everyAggregate(fields, describe), byModel(describe)},
	} {
		expectEqualResults(t, name, jobs[0], jobs[1])
	}
}

func expectEqualResults(t *testing.T, name string, job, model func(recs) recs) {
	got, want := resultsThroughRestores(t, job), resultsThroughRestores(t, model)
	if len(got) != len(want) || len(want) < 1000 {
		t.Fatalf("%s: got %d results, want %d", name, len(got), len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("%s: got %s, want %s", name, got[i], want[i])
		}
	}
}
