package agg_test

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
)

func TestRankingsEqualSorting(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	byLatency := func(a, b click) int { return cmp.Compare(a.Ms, b.Ms) }
	number := func(r *rand.Rand) click {
		return click{strings.Repeat("ab", r.IntN(3)) + string(rune('a'+r.IntN(3))), float64(r.IntN(7) - 3), r.Int64N(3)}
	}
	for range 60 {
		n, in := 1+r.IntN(20), make([]click, 1+r.IntN(80))
		for i := range in {
			in[i] = number(r)
		}
		for _, c := range []struct {
			a       agg.Aggregator[click, []byte, []click]
			compare func(a, b click) int
		}{
			{agg.Top(n, click.Latency), byLatency},
			{agg.TopFunc(n, byLatency), byLatency},
			{agg.Top(n, click.user), func(a, b click) int { return cmp.Compare(a.User, b.User) }},
		} {
			want := slices.SortedFunc(slices.Values(in), func(a, b click) int {
				return cmp.Or(c.compare(b, a), cmp.Compare(a.User, b.User), byLatency(a, b), cmp.Compare(a.N, b.N))
			})
			if got, _ := result(t, c.a, in...); !slices.Equal(got, want[:min(n, len(in))]) {
				t.Fatalf("%s: got %v of %v", c.a.Kind(), got, want)
			}
			mergeEqualsAdd(t, c.a, r, number)
		}
	}
}

func TestQuantilesOfOtherTypesAreInterchangeable(t *testing.T) {
	floats, integers := agg.Quantile(0.5, func(c click) float64 { return float64(c.N) }), agg.QuantilesOf([]float64{0, 1}, click.number)
	in := randomClicks(rand.New(rand.NewPCG(3, 3)), 100)
	if floats.Kind() != integers.Kind() || !bytes.Equal(*run(t, floats, in...), *run(t, integers, in...)) {
		t.Errorf("%s and %s store different accumulators", floats.Kind(), integers.Kind())
	}
}

func TestAnOmittedFieldDecidesNoTie(t *testing.T) {
	type node struct {
		Parent *node `json:"-"`
		Name   string
		Counts map[int]int
	}
	a := agg.Top(1, func(node) int { return 0 })
	for _, names := range []string{"ab", "ba"} {
		var acc []byte
		for _, name := range names {
			if err := a.Add(&acc, node{Parent: &node{}, Name: string(name)}); err != nil {
				t.Fatal(err)
			}
		}
		if top, _ := a.Result(&acc); top[0].Name != "a" {
			t.Errorf("the first of %s is %s, want a", names, top[0].Name)
		}
	}
}
