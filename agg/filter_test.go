package agg_test

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/retract"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func even(n int64) bool { return n%2 == 0 }

// mapBag is a retract.Bag in memory.
type mapBag map[string]int64

func (b mapBag) Count(value []byte, delta int64) int64 {
	b[string(value)] += delta
	return b[string(value)]
}

// checkFilter compares Filter with a on the accepted records. isZero is true if a has the result 0 for no records.
func checkFilter[Acc, Out any](t *testing.T, a agg.Aggregator[int64, Acc, Out], isZero bool) {
	t.Helper()
	filtered := agg.Filter(a, even)
	checkOptionalMethods(t, a, filtered)
	if got, ok := result(t, filtered, 1, 3); ok != isZero || !reflect.ValueOf(&got).Elem().IsZero() {
		t.Errorf("%s of no records is %v, %t", a.Kind(), got, ok)
	}

	rows := []int64{4, 9, -6, 4, 0, 8, -7, 3}
	described, total := retract.Of(filtered), &retract.Total{Bag: mapBag{}}
	if described != nil {
		total.Reset(described)
		for i := range rows {
			total.Add(described, erased.RefTo(&rows[i]))
		}
	}
	for ; len(rows) > 0; rows = rows[1:] {
		accepted := slices.DeleteFunc(slices.Clone(rows), func(n int64) bool { return !even(n) })
		want, wantOK := result(t, a, accepted...)
		expectResult := func(how string, got Out, ok bool) {
			if ok != wantOK || ok && !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %v by %s: %v, %t; want %v, %t", a.Kind(), rows, how, got, ok, want, wantOK)
			}
		}
		got, ok := result(t, filtered, rows...)
		expectResult("Add", got, ok)
		if described != nil {
			var retracted Out
			values, _ := total.Values(described, nil)
			ok = described.Result(values, erased.RefTo(&retracted))
			expectResult("retraction", retracted, ok)
			total.Remove(described, erased.RefTo(&rows[0]))
		}
	}
}

// checkOptionalMethods fails if an aggregator gains a method that Filter does not pass on.
func checkOptionalMethods(t *testing.T, a, filtered accschema.Aggregator) {
	t.Helper()
	for m := range reflect.TypeOf(a).Methods() {
		_, has := reflect.TypeOf(filtered).MethodByName(m.Name)
		_, describes := reflect.TypeFor[accschema.Describer]().MethodByName(m.Name)
		if !has && !describes {
			t.Errorf("Filter lacks the method %s of %s", m.Name, a.Kind())
		}
	}
	describe := func(a accschema.Aggregator) [4]any {
		return [4]any{a.Kind(), accschema.Text(a), commutative(a), retract.Of(a) != nil}
	}
	if got, want := describe(filtered), describe(a); got != want {
		t.Errorf("the kind, schema, commutativity and retraction are %v, want %v", got, want)
	}
}

func TestFilterOfEveryAggregator(t *testing.T) {
	type totals struct{ Count, Max int64 }
	value, count := same[int64], agg.Count[int64]()
	float := func(n int64) float64 { return float64(n) }
	at := func(n int64) time.Time { return time.Unix(n, 0) }
	add := func(a, b int64) int64 { return a + b }
	positive := func(n int64) bool { return n > 0 }

	checkFilter(t, count, true)
	checkFilter(t, agg.Sum(value), true)
	checkFilter(t, agg.SumWrapping(value), true)
	checkFilter(t, agg.Distinct(value), true)
	checkFilter(t, agg.DistinctExact(value), true)
	checkFilter(t, agg.Filter(agg.Sum(value), positive), true)
	checkFilter(t, agg.Min(value), false)
	checkFilter(t, agg.Max(value), false)
	checkFilter(t, agg.Avg(value), false)
	checkFilter(t, agg.SumFloat(value), false)
	checkFilter(t, agg.StdDevPop(value), false)
	checkFilter(t, agg.QuantileOf(0.5, value), false)
	checkFilter(t, agg.QuantilesOf([]float64{0, 1}, value), false)
	checkFilter(t, agg.First(at), false)
	checkFilter(t, agg.Last(at), false)
	checkFilter(t, agg.Top(2, value), false)
	checkFilter(t, agg.TopN(2, float, codec.JSON[int64]()), false)
	checkFilter(t, agg.Collect(value), false)
	checkFilter(t, agg.Reduce(add), false)
	checkFilter(t, agg.ReduceEncoded(add, codec.JSON[int64]()), false)
	checkFilter(t, agg.Pair(agg.Collect(value), count), false)
	checkFilter(t, agg.Fields(
		agg.Into(func(r *totals) *int64 { return &r.Count }, count),
		agg.Into(func(r *totals) *int64 { return &r.Max }, agg.Filter(agg.Max(value), positive))), false)
}

func TestFilterPassesOnErrorsAndSkippedValues(t *testing.T) {
	expect.Error(t, agg.Err(agg.Filter(agg.Count[int64](), nil)), "the condition is nil")
	expect.Error(t, agg.Err(agg.Filter(agg.Top(0, same[int64]), even)), "top 0")

	mean := agg.Filter(agg.Avg(same[float64]), func(v float64) bool { return v != 1 })
	if n := agg.Skipped(mean, run(t, mean, 1, 1, math.NaN(), 2)); n != 1 {
		t.Errorf("%d values are skipped, want only the NaN", n)
	}

	sum := agg.Filter(agg.Sum(same[int64]), even)
	overflow := sum.Add(run(t, sum, math.MaxInt64-1), 2)
	expect.ErrorIs(t, overflow, agg.ErrOverflow)
	splittable := sum.(interface {
		Remainder(error) func(erased.Ref)
	})
	if splittable.Remainder(overflow) == nil {
		t.Error("a partial sum cannot continue after an overflow")
	}
}

func TestFilterKeepsRowsExactly(t *testing.T) {
	type lists = agg.Aggregator[[]int64, []byte, [][]int64]
	short := agg.Filter(agg.Collect(same[[]int64]), func(v []int64) bool { return len(v) < 2 })
	forRows := short.(interface{ ForRows() any }).ForRows().(lists)
	if got, _ := result(t, forRows, nil, []int64{1, 2}, []int64{}); !reflect.DeepEqual(got, [][]int64{nil, {}}) {
		t.Errorf("got %#v", got)
	}
}

// SELECT count(*), count(DISTINCT coupon), where an order may have no coupon.
func TestOneOfSeveralAggregatesLeavesRecordsOut(t *testing.T) {
	type stats struct{ Orders, Coupons int64 }
	given := func(coupon string) bool { return coupon != "" }
	a := agg.Fields(
		agg.Into(func(s *stats) *int64 { return &s.Orders }, agg.Count[string]()),
		agg.Into(func(s *stats) *int64 { return &s.Coupons }, agg.Filter(agg.DistinctExact(same[string]), given)))
	if got, _ := result(t, a, "spring", "", "spring"); got != (stats{3, 1}) {
		t.Errorf("got %+v", got)
	}
}

func TestEmptyPartOfAPairDoesNotMoveTheOther(t *testing.T) {
	values := agg.Collect(same[int64])
	pair, acc := agg.Pair(agg.Filter(values, even), values), make([]byte, 0, 1024)
	r, start := rand.New(rand.NewPCG(1, 1)), &acc[:1][0]
	for range 20 {
		expect.NoError(t, pair.Add(&acc, 2*r.Int64N(9)+1))
	}
	if got, _ := pair.Result(&acc); &acc[0] != start || got.FirstOK || len(got.Second) != 20 {
		t.Errorf("the result is %v, and the accumulator has moved: %t", got, &acc[0] != start)
	}
}
