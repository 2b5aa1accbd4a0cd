package agg

import (
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
)

func TestCommutativeAggregatorsIgnoreOrderAndGrouping(t *testing.T) {
	type results struct {
		Count, Sum, Wrapped, Distinct int64
		Extremes                      Both[float64, float64]
		Quantiles                     []float64
	}
	value, bits := func(v float64) float64 { return v }, func(v float64) uint32 { return uint32(math.Float64bits(v)) }
	a := Fields(
		Into(func(r *results) *int64 { return &r.Count }, Count[float64]()),
		Into(func(r *results) *int64 { return &r.Sum }, Sum(bits)),
		Into(func(r *results) *int64 { return &r.Wrapped }, SumWrapping(bits)),
		Into(func(r *results) *int64 { return &r.Distinct }, Distinct(bits)),
		Into(func(r *results) *Both[float64, float64] { return &r.Extremes }, Pair(Min(value), Max(value))),
		Into(func(r *results) *[]float64 { return &r.Quantiles }, Quantiles([]float64{0, 0.1, 0.5, 0.99}, value)))
	rounded := Fields(Into(func(r *results) *Both[float64, float64] { return &r.Extremes }, Pair(Min(value), SumFloat(value))))
	if !commutative(a) || commutative(rounded) || commutative(Avg(value)) {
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
		if got, _ := a.Result(&merged); err != nil || !reflect.DeepEqual(got, want) || Skipped(a, &merged) != Skipped(a, &whole) {
			t.Fatalf("seed %d: got %v, want %v; error: %v", seed, got, want, err)
		}
	}
}
