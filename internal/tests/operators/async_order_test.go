package operators

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func lastDigit(v int64) int64 { return v % 10 }

func byLastDigit(in int64s) stream.Keyed[int64, int64] { return stream.KeyBy(in, lastDigit) }

// latest passes its records on from an operator with keyed state.
func latest(in int64s) int64s {
	return stream.Reduce(byLastDigit(in), "latest", func(_, b int64) int64 { return b })
}

// groupedByKey sorts records by their keys, and keeps the order within each key.
func groupedByKey(records []int64) []int64 {
	return slices.SortedStableFunc(slices.Values(records), func(a, b int64) int { return cmp.Compare(lastDigit(a), lastDigit(b)) })
}

// The model is one sequential loop per key.
func TestAsyncOrderOfEachKeyAgainstModel(t *testing.T) {
	forSeedsAndBackends(t, ifLong(60, 20), 5, compareWithOrderModel)
}

func compareWithOrderModel(t *testing.T, seed uint64, backend stream.StateBackend) {
	const (
		afterReduce = iota
		afterDedupe
		mergedSubtasks // The keys are unknown, but each restore halves the parallelism.
		keyed
		keyedUnordered
		forms
	)
	r := rand.New(rand.NewPCG(seed, 32))
	s := newService(t)
	form := seed % forms
	limit, parallelism := 1+r.IntN(8), 4
	var inFlight [10]bool
	var called [10]int64 // the last record of each key since the restore
	exclusive := func(ctx context.Context, v int64) (int64, error) {
		key := lastDigit(v)
		if inFlight[key] || v < called[key] {
			t.Errorf("the call for %d follows that for %d, in flight: %v", v, called[key], inFlight[key])
		}
		inFlight[key], called[key] = true, v
		defer func() { inFlight[key] = false }()
		return s.call(ctx, v)
	}
	h := streamtest.New(t, func(in int64s) int64s {
		opts := asyncOptions(limit, form == keyedUnordered)
		switch form {
		case afterReduce:
			in = stream.Filter(latest(in), func(int64) bool { return true })
		case afterDedupe:
			in = stream.Dedupe(byLastDigit(in), "dedupe", ms, stream.DedupeInEventTime())
		case mergedSubtasks:
			in = stream.Map(latest(in), func(v int64) int64 { return v }) // Map hides the key.
		default:
			return stream.KeyedAsyncMap(byLastDigit(in), "lookup", exclusive, opts...)
		}
		return stream.AsyncMap(in, "lookup", s.call, opts...)
	}, streamtest.Parallelism(parallelism), streamtest.Backend(backend))
	failures := streamtest.Side(h, failed)
	var results, wantFailed, gotFailed []int64
	for i := range int64(100) {
		v := 10*i + r.Int64N(6)
		h.PushAt(time.UnixMilli(v), v)
		if modelOutcome(v) == "result" {
			results = append(results, v)
		} else {
			wantFailed = append(wantFailed, v)
		}
		switch n := r.IntN(20); {
		case n < 2:
			h.Watermark(time.UnixMilli(v))
		case n < 9:
			h.AdvanceClock(time.Duration(r.IntN(60)) * ms)
		case n == 9:
			parallelism = max(parallelism/2, 1)
			if form != mergedSubtasks {
				parallelism = 1 + r.IntN(5)
			}
			called = [10]int64{}
			h.Rescale(parallelism)
		}
	}
	h.End()
	h.AdvanceClock(time.Hour)
	for _, f := range failures.Take() {
		gotFailed = append(gotFailed, f.Record)
	}
	equal(t, "results by key", groupedByKey(h.Take()), groupedByKey(results)...)
	equal(t, "failures by key", groupedByKey(gotFailed), groupedByKey(wantFailed)...)
}
