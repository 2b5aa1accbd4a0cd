package agg_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/agg"
)

// exactQuantile interpolates between the closest ranks of sorted values. Its conversions prevent fusing, as in the sketch.
func exactQuantile(sorted []float64, q float64) float64 {
	rank := float64(q * float64(len(sorted)-1))
	i := int(rank)
	if part := rank - float64(i); part > 0 {
		return float64(sorted[i]*(1-part)) + float64(sorted[i+1]*part)
	}
	return sorted[i]
}

// Values of both signs and zero: each rank's value is within the bound.
func TestSketchMixedSigns(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	vs := make([]float64, 1001)
	qs := make([]float64, len(vs))
	for i := range vs {
		vs[i] = math.Round(r.NormFloat64() * 20)
		qs[i] = float64(i) / 1000
	}
	got, _ := result(t, agg.Quantiles(qs, same[float64]), vs...)
	slices.Sort(vs)
	for i, want := range vs {
		if math.Abs(got[i]-want) > 0.0101*math.Abs(want) {
			t.Errorf("rank %d: %v, exact %v", i, got[i], want)
		}
	}
}

// A division by zero or a placeholder such as math.MaxFloat64 must not change the values of the other ranks.
func TestQuantileBesideAnOutlier(t *testing.T) {
	median := agg.Quantile(0.5, same[float64])
	for _, outlier := range []float64{1e40, math.MaxFloat64, math.Inf(1), -1e40, math.Inf(-1)} {
		for _, magnitude := range []float64{1e-15, 51, 1e30} {
			want := math.Copysign(magnitude, outlier)
			values := slices.Repeat([]float64{want}, 100)
			merged := run(t, median, slices.Repeat([]float64{outlier}, 40)...)
			if err := median.Merge(merged, run(t, median, values...)); err != nil {
				t.Fatal(err)
			}
			for name, acc := range map[string]*[]byte{
				"first":  run(t, median, append([]float64{outlier}, values...)...),
				"last":   run(t, median, append(values, outlier)...),
				"merged": merged,
			} {
				if got, _ := median.Result(acc); !(math.Abs(got-want) <= 0.0101*magnitude) {
					t.Errorf("with %v %s, the median is %v, want %v", outlier, name, got, want)
				}
			}
		}
	}
}

// The rank 0.95 * 20 is whole only after rounding. The test fails if the compiler fuses that product with a sum, as it may on arm64.
func TestQuantileAtAWholeRank(t *testing.T) {
	for _, greatest := range []float64{1000, math.Inf(1)} {
		got, _ := result(t, agg.Quantile(0.95, same[float64]), append(make([]float64, 20), greatest)...)
		if got != 0 {
			t.Errorf("the 95th percentile of twenty zeros and %v is %v", greatest, got)
		}
	}
}

// A fused product and sum would give another last digit.
func TestInterpolationRoundsAlikeOnAllProcessors(t *testing.T) {
	for _, c := range []struct{ q, low, high, want float64 }{
		{0.1, 11, 12, 11.100000000000001},
		{0.3, 3, 9, 4.799999999999999},
		{0.7, 7, 10, 9.100000000000001},
	} {
		got, _ := result(t, agg.Quantile(c.q, same[float64]), c.low, c.high)
		if got != c.want {
			t.Errorf("the quantile %v of %v and %v is %v, want %v", c.q, c.low, c.high, got, c.want)
		}
	}
}

func TestGoldenSketch(t *testing.T) {
	a := agg.Quantile(0.5, same[float64], agg.Accuracy(0.1))
	if got := fmt.Sprintf("%x", *run(t, a, 1, math.NaN())); got != "00"+"0100000000000000"+"000000000000f03f" {
		t.Errorf("values: %s", got)
	}
	acc := run(t, a, 0, -2)
	for range 300 {
		_ = a.Add(acc, 1)
	}
	want := "01020000" + "01000000" + "04000000" + "01000000" + "00000000" + "0000000000000000" + "0100000000000000" +
		"00000000000000c0" + "000000000000f03f" + "0100" + "2c01"
	if got := fmt.Sprintf("%x", *acc); got != want {
		t.Errorf("bins: %s, want %s", got, want)
	}
}

func TestDistinctCounts(t *testing.T) {
	d := agg.Distinct(same[int64])
	acc := run(t, d)
	for i := range int64(100_000) {
		for range 2 {
			if err := d.Add(acc, i*7919); err != nil {
				t.Fatal(err)
			}
		}
		if i > 2000 && i%97 != 0 {
			continue
		}
		n, ok := d.Result(acc)
		if i < 256 && (n != i+1 || !ok) {
			t.Fatalf("%d different values: %d", i+1, n)
		}
		if e := math.Abs(float64(n)/float64(i+1) - 1); e > 0.06 {
			t.Fatalf("%d different values: %d, off by %.3f", i+1, n, e)
		}
	}
	if len(*acc) != 2+4096 {
		t.Errorf("%d bytes", len(*acc))
	}
	if n, ok := result(t, d); n != 0 || !ok {
		t.Errorf("nothing: %d %v", n, ok)
	}
}

// The standard error over many counts is what Accuracy promises.
func TestDistinctStandardError(t *testing.T) {
	for _, accuracy := range []float64{0.02, 0.1} {
		d := agg.Distinct(same[int64], agg.Accuracy(accuracy))
		for _, n := range []int64{1000, 10_000} {
			const runs = 100
			var squares, bias float64
			for i := range int64(runs) {
				acc := run(t, d)
				for v := range n {
					_ = d.Add(acc, i<<32|v)
				}
				got, _ := d.Result(acc)
				e := float64(got)/float64(n) - 1
				squares, bias = squares+e*e/runs, bias+e/runs
			}
			if s := math.Sqrt(squares); s > accuracy*1.1 || math.Abs(bias) > accuracy/2 {
				t.Errorf("accuracy %v, %d values: standard error %.4f, bias %.4f", accuracy, n, s, bias)
			}
		}
	}
}

func TestDistinctIsEqualForAllIntegerTypes(t *testing.T) {
	want := *run(t, agg.Distinct(same[int64]), -1, 5)
	for name, got := range map[string][]byte{
		"int8": *run(t, agg.Distinct(same[int8]), -1, 5), "int16": *run(t, agg.Distinct(same[int16]), -1, 5),
		"int32": *run(t, agg.Distinct(same[int32]), -1, 5), "int": *run(t, agg.Distinct(same[int]), -1, 5),
	} {
		if !slices.Equal(got, want) {
			t.Errorf("%s is hashed differently", name)
		}
	}
	want = *run(t, agg.Distinct(same[uint64]), 200, 5)
	for name, got := range map[string][]byte{
		"uint8": *run(t, agg.Distinct(same[uint8]), 200, 5), "uint16": *run(t, agg.Distinct(same[uint16]), 200, 5),
		"uint32": *run(t, agg.Distinct(same[uint32]), 200, 5),
	} {
		if !slices.Equal(got, want) {
			t.Errorf("%s is hashed differently", name)
		}
	}
}

func BenchmarkQuantileAdd(b *testing.B) {
	a := agg.Quantile(0.99, same[float64])
	acc := make([]byte, 0, 4096)
	vs := make([]float64, 1024)
	for i := range vs {
		vs[i] = math.Exp(rand.NormFloat64())
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if err := a.Add(&acc, vs[i&1023]); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkQuantileMerge(b *testing.B) {
	a := agg.Quantile(0.99, same[float64])
	for _, n := range []int{10, 100, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			part := run(b, a)
			for range n {
				_ = a.Add(part, math.Exp(rand.NormFloat64()))
			}
			acc := make([]byte, 0, 8192)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if i%60 == 0 {
					acc = acc[:0]
				}
				if err := a.Merge(&acc, part); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkPairAdd(b *testing.B) {
	a := agg.Pair(agg.Quantile(0.99, same[float64]), agg.Count[float64]())
	acc := make([]byte, 0, 4096)
	for i := range 1000 {
		_ = a.Add(&acc, float64(i))
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if err := a.Add(&acc, float64(i&511)); err != nil {
			b.Fatal(err)
		}
	}
}
