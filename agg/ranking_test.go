package agg

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/codec"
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
			a       Aggregator[click, []byte, []click]
			compare func(a, b click) int
		}{
			{Top(n, click.Latency), byLatency},
			{TopFunc(n, byLatency), byLatency},
			{Top(n, click.user), func(a, b click) int { return cmp.Compare(a.User, b.User) }},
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

func TestScoresKeepTheirOrder(t *testing.T) {
	for _, ascending := range []any{
		[]int{math.MinInt, -1, 0, math.MaxInt}, []int8{-128, -1, 0, 127}, []int16{-300, 0, 300}, []int32{-1 << 20, 0, 1 << 20},
		[]int64{math.MinInt64, 1 << 60, 1<<60 + 1}, []uint{0, math.MaxUint}, []uint8{0, 255}, []uint16{1, 256}, []uint32{1, 1 << 31},
		[]uint64{1, 1 << 63}, []float32{-2, -1, 0, 1}, []float64{math.Inf(-1), -1e-320, math.Copysign(0, -1), 1e-320, math.Inf(1)},
		[]string{"", "a", "aa", "b"},
	} {
		var before []byte
		for i, v := range reflect.ValueOf(ascending).Seq2() {
			score := appendScore(nil, v.Kind(), unsafe.Pointer(v.UnsafeAddr()))
			if i.Int() > 0 && bytes.Compare(before, score) >= 0 {
				t.Errorf("%T: %v is not above the previous score", ascending, v)
			}
			before = score
		}
	}
}

func TestRankingKindDependsOnFieldsOnly(t *testing.T) {
	type renamed click
	type reordered struct {
		Ms   float64
		User string
		N    int64
	}
	kind := func(c interface{ Format() codec.Format }, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return rankingKind(1, "int", c.Format())
	}
	if own := kind(codec.For[click]()); own != kind(codec.For[renamed]()) || own == kind(codec.For[reordered]()) {
		t.Errorf("%s, renamed %s, reordered %s", own, kind(codec.For[renamed]()), kind(codec.For[reordered]()))
	}
}

func TestQuantilesOfOtherTypesAreInterchangeable(t *testing.T) {
	floats, integers := Quantile(0.5, func(c click) float64 { return float64(c.N) }), QuantilesOf([]float64{0, 1}, click.number)
	in := randomClicks(rand.New(rand.NewPCG(3, 3)), 100)
	if floats.Kind() != integers.Kind() || !bytes.Equal(*run(t, floats, in...), *run(t, integers, in...)) {
		t.Errorf("%s and %s store different accumulators", floats.Kind(), integers.Kind())
	}
}
