package agg_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/weirstream/weir/agg"
)

// This package has no internal test without the tag long, because its examples would then make go test compile
// the whole engine a second time.

func commutative(a any) bool {
	c, ok := a.(interface{ Commutative() bool })
	return ok && c.Commutative()
}

func TestCommutativeAggregatorsIgnoreOrderAndGrouping(t *testing.T) {
	type results struct {
		Count, Sum, Wrapped, Distinct int64
		Extremes                      agg.Both[float64, float64]
		Quantiles                     []float64
	}
	value, bits := func(v float64) float64 { return v }, func(v float64) uint32 { return uint32(math.Float64bits(v)) }
	a := agg.Fields(
		agg.Into(func(r *results) *int64 { return &r.Count }, agg.Count[float64]()),
		agg.Into(func(r *results) *int64 { return &r.Sum }, agg.Sum(bits)),
		agg.Into(func(r *results) *int64 { return &r.Wrapped }, agg.SumWrapping(bits)),
		agg.Into(func(r *results) *int64 { return &r.Distinct }, agg.Distinct(bits)),
		agg.Into(func(r *results) *agg.Both[float64, float64] { return &r.Extremes }, agg.Pair(agg.Min(value), agg.Max(value))),
		agg.Into(func(r *results) *[]float64 { return &r.Quantiles }, agg.Quantiles([]float64{0, 0.1, 0.5, 0.99}, value)))
	rounded := agg.Fields(agg.Into(func(r *results) *agg.Both[float64, float64] { return &r.Extremes }, agg.Pair(agg.Min(value), agg.SumFloat(value))))
	if !commutative(a) || commutative(rounded) || commutative(agg.Avg(value)) {
		t.Fatal("only the aggregators without a sum of floats must be commutative")
	}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var whole, merged []byte
		var err error
		parts, spread := make([][]byte, 1+r.IntN(8)), r.Float64()*40
		for range 1 << r.IntN(11) {
			v := []float64{0, math.NaN(), -1, -1, 1, 1, 1}[r.IntN(7)] * math.Exp(r.NormFloat64()*spread)
			err = errors.Join(err, a.Add(&whole, v), a.Add(&parts[r.IntN(len(parts))], v))
		}
		for i := range parts {
			err = errors.Join(err, a.Merge(&merged, &parts[i]))
		}
		want, _ := a.Result(&whole)
		if got, _ := a.Result(&merged); err != nil || !reflect.DeepEqual(got, want) || agg.Skipped(a, &merged) != agg.Skipped(a, &whole) {
			t.Fatalf("seed %d: got %v, want %v; error: %v", seed, got, want, err)
		}
	}
}
