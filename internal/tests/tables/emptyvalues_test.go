//go:build long

package tables

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

type sentence struct {
	ID    float64
	Words []string
}

type wordKey = table.Pair[float64, string]

func compareWordKeys(a, b wordKey) int {
	return cmp.Or(cmp.Compare(a.First, b.First), strings.Compare(a.Second, b.Second))
}

// wantPages reads a range in pages of two rows in both directions. keys is in ascending order.
func wantPages[K comparable, V any](t *testing.T, view *table.View[K, V], r table.Range[K], keys []K, value func(K) V) {
	t.Helper()
	expect.NoError(t, view.Sync(t.Context()))
	for _, r.Descending = range []bool{false, true} {
		var got []K
		for r.After, r.Limit = nil, 2; len(got) <= len(keys); r.After = &got[len(got)-1] {
			page, err := view.Scan(t.Context(), r)
			expect.NoError(t, err)
			if len(page) == 0 {
				break
			}
			for _, row := range page {
				got = append(got, row.Key)
				if !reflect.DeepEqual(row.Value, value(row.Key)) {
					t.Fatalf("the row of %#v is %#v, want %#v", row.Key, row.Value, value(row.Key))
				}
			}
		}
		if r.Descending {
			slices.Reverse(got)
		}
		if !slices.Equal(got, keys) {
			t.Fatalf("the keys of %+v are %#v, want %#v", r, got, keys)
		}
	}
}

// The keys and rows have no bytes or zero bytes, and a sentence repeats its words.
func TestViewsOfEmptyKeysAndRowsSurviveRestores(t *testing.T) {
	t.Parallel()
	ids := []float64{math.Inf(-1), -1, math.Copysign(0, -1), 0, 1}
	words := []string{"", "\x00", "\x00\x00", "\x00\x01", "a", "a\x00", "\xff"}
	source := streamtest.NewSource[sentence](t)
	r := rand.New(rand.NewPCG(1, 1))
	model := map[float64][]string{}
	links, lists := table.NewView[wordKey, struct{}](), table.NewView[string, []string]()
	texts, distinct := table.NewView[wordKey, string](), table.NewView[struct{}, int64]()
	job := streamtest.Start(t, func(j *stream.Job) stream.Stream[sentence] {
		in := source.Stream(j, "in")
		sentences := table.Latest(stream.KeyBy(in, func(s sentence) float64 { return s.ID }), "sentences")
		pairs := table.FlatMap(sentences, "pairs", func(_ float64, s sentence, emit func(string, struct{})) {
			for _, word := range s.Words {
				emit(word, struct{}{})
			}
		})
		named, same := table.Map(pairs, func(k wordKey, _ struct{}) string { return k.Second }), func(s string) string { return s }
		table.Serve(pairs, "links", links)
		table.Serve(named, "texts", texts)
		table.Serve(table.GroupBy(named, "lists", same, agg.Collect(same)), "list-view", lists)
		table.Serve(table.GroupBy(named, "distinct", func(string) struct{} { return struct{}{} }, agg.DistinctExact(same)), "distinct-view", distinct)
		return in
	}, streamtest.Parallelism(2))
	check := func() {
		t.Helper()
		var keys []wordKey
		byWord := map[string][]string{}
		for id, used := range model {
			for _, word := range slices.Compact(slices.Sorted(slices.Values(used))) {
				keys, byWord[word] = append(keys, wordKey{First: id, Second: word}), append(byWord[word], word)
			}
		}
		slices.SortFunc(keys, compareWordKeys)
		wantPages(t, links, table.Range[wordKey]{}, keys, func(wordKey) struct{} { return struct{}{} })
		for _, id := range ids {
			wantPages(t, texts, table.Range[wordKey]{Prefix: &wordKey{First: id}, PrefixFields: 1},
				slices.DeleteFunc(slices.Clone(keys), func(k wordKey) bool { return k.First != id }), func(k wordKey) string { return k.Second })
		}
		used, list := slices.Sorted(maps.Keys(byWord)), func(word string) []string { return byWord[word] }
		for _, word := range words {
			at, _ := slices.BinarySearch(used, word)
			wantPages(t, lists, table.Range[string]{To: &word}, used[:at], list)
			wantPages(t, lists, table.Range[string]{From: &word}, used[at:], list)
		}
		wantPages(t, distinct, table.Range[struct{}]{}, make([]struct{}, min(len(keys), 1)), func(struct{}) int64 { return int64(len(used)) })
	}
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM, stream.LSM, stream.Heap} {
		for range 20 {
			s := sentence{ID: ids[r.IntN(len(ids))]}
			for range r.IntN(5) {
				s.Words = append(s.Words, words[r.IntN(len(words))])
			}
			model[s.ID] = s.Words
			source.Push(s)
			check()
		}
		job.Checkpoint()
		job.Stop()
		job.Restore(streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backend))
		check()
	}
}
