package agg_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestFirstAndLastIgnoreTheOrderOfArrival(t *testing.T) {
	type aggregator = agg.Aggregator[click, []byte, click]
	far := time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)
	times := []time.Time{{}, time.Time{}.Add(1), time.Unix(-1, 5), time.Unix(0, 0), far, far.Add(1)}
	at := func(c click) time.Time { return times[int(c.Ms)] }
	var in []click
	for i := range times {
		in = append(in, click{"a", float64(i), 0}, click{"b", float64(i), 0})
	}
	r := rand.New(rand.NewPCG(1, 1))
	for want, plain := range map[click]aggregator{{"a", 0, 0}: agg.First(at), {"a", 5, 0}: agg.Last(at)} {
		variants := []any{plain, plain.(interface{ ForRows() any }).ForRows()}
		for round := range 30 {
			a := variants[round%len(variants)].(aggregator)
			var parts [2][]byte
			if got, ok := a.Result(&parts[0]); ok {
				t.Fatalf("no record gives %v", got)
			}
			for _, i := range r.Perm(len(in)) {
				expect.NoError(t, a.Add(&parts[r.IntN(2)], in[i]))
			}
			expect.NoError(t, a.Merge(&parts[0], &parts[1]))
			if got, _ := a.Result(&parts[0]); got != want {
				t.Fatalf("%s gives %v, want %v", a.Kind(), got, want)
			}
		}
	}
	expect.Error(t, agg.Err(agg.First[click](nil)), "the function that returns the time is nil")
}
