package agg_test

import (
	"math"
	"reflect"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/retract"
)

type retractedRow struct {
	Small    int8
	Unsigned uint64
	Float    float32
}

type retractedResult struct {
	Count, Sum, Wrapped int64
	Low, High           int8
	Unsigned            uint64
	Least               *float32
	Nested              struct{ Most float32 }
}

func TestRetractedResultEqualsTheFold(t *testing.T) {
	type result = retractedResult
	small, unsigned := func(r retractedRow) int8 { return r.Small }, func(r retractedRow) uint64 { return r.Unsigned }
	float := func(r retractedRow) float32 { return r.Float }
	a := agg.Fields(
		agg.Into(func(r *result) *int64 { return &r.Count }, agg.Count[retractedRow]()),
		agg.Into(func(r *result) *int64 { return &r.Sum }, agg.Sum(small)),
		agg.Into(func(r *result) *int64 { return &r.Wrapped }, agg.SumWrapping(unsigned)),
		agg.Into(func(r *result) *int8 { return &r.Low }, agg.Min(small)),
		agg.Into(func(r *result) *int8 { return &r.High }, agg.Max(small)),
		agg.Into(func(r *result) *uint64 { return &r.Unsigned }, agg.Max(unsigned)),
		agg.IntoPointer(func(r *result) **float32 { return &r.Least }, agg.Min(float)),
		agg.Into(func(r *result) *struct{ Most float32 } { return &r.Nested },
			agg.Fields(agg.Into(func(r *struct{ Most float32 }) *float32 { return &r.Most }, agg.Max(float)))),
	)
	rows := []retractedRow{{-128, math.MaxUint64, float32(math.Inf(-1))}, {127, 1 << 63, 2.5}, {-1, 0, -1.5}, {0, 7, -0.25}, {5, 3, float32(math.NaN())}}
	described, total := retract.Of(a), new(retract.Total)
	total.Reset(described)
	for i := range rows {
		total.Add(described, erased.RefTo(&rows[i]))
	}
	for ; len(rows) > 0; rows = rows[1:] {
		var acc []byte
		for _, r := range rows {
			if err := a.Add(&acc, r); err != nil {
				t.Fatal(err)
			}
		}
		var got result
		want, _ := a.Result(&acc)
		if values, ok := total.Values(described, nil); !ok || !described.Result(values, erased.RefTo(&got)) || !reflect.DeepEqual(got, want) {
			t.Errorf("the result for %v is %+v, want %+v", rows, got, want)
		}
		total.Remove(described, erased.RefTo(&rows[0]))
	}

	sum := retract.Of(agg.Sum(unsigned))
	total.Reset(sum)
	total.Add(sum, erased.RefTo(&retractedRow{Unsigned: 1 << 63}))
	if _, ok := total.Values(sum, nil); ok {
		t.Error("an unsigned number above the largest int64 has a sum")
	}
	if retract.Of(agg.SumFloat(float)) != nil {
		t.Error("a sum of floats is retractable")
	}
}
