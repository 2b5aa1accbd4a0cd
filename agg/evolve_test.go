package agg_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/accschema"
)

func TestSchemaOfANewerVersionIsRefused(t *testing.T) {
	_, err := accschema.ConvertText(agg.Pair(agg.Count[int](), agg.Count[int]()), "pair(count,count)", `{"version":2}`)
	if err == nil || !strings.Contains(err.Error(), "newer version of Weir") {
		t.Errorf("got %v", err)
	}
}

// A conversion either fails or gives an accumulator that converts again.
func FuzzConvertAccumulator(f *testing.F) {
	type result struct {
		Both agg.Both[string, int64]
		Top  []string
	}
	a := agg.Fields(
		agg.Into(func(r *result) *agg.Both[string, int64] { return &r.Both }, agg.Pair(agg.ReduceEncoded(func(a, b string) string { return a + b }, text{}), agg.Count[string]())),
		agg.Into(func(r *result) *[]string { return &r.Top }, agg.TopN(2, func(string) float64 { return 0 }, text{})),
	)
	var acc []byte
	again, err := accschema.ConvertText(a, a.Kind(), "")
	if err != nil || a.Add(&acc, "x") != nil || a.Add(&acc, "y") != nil {
		f.Fatal("cannot build the seed: ", err)
	}
	f.Add(a.Kind(), "", acc)
	f.Add(strings.Replace(a.Kind(), "top(2", "top(3", 1), "", acc)
	f.Add(strings.Replace(a.Kind(), "Both", "Other", 1), "", acc)
	f.Add(a.Kind(), strings.ReplaceAll(accschema.Text(a), `"id":"string"`, `"id":"bytes"`), acc)
	f.Fuzz(func(t *testing.T, kind, schema string, acc []byte) {
		if _, err := again.Append(nil, acc); err != nil {
			return
		}
		conv, err := accschema.ConvertText(a, kind, schema)
		if err != nil || conv.Same() {
			return
		}
		if converted, err := conv.Append(nil, acc); err == nil {
			if _, err := again.Append(nil, converted); err != nil {
				t.Errorf("%x becomes %x: %v", acc, converted, err)
			}
		}
	})
}

func TestKindAloneDescribesAChangedRanking(t *testing.T) {
	ranking := func(n int) agg.Aggregator[string, []byte, agg.Both[[]string, int64]] {
		return agg.Pair(agg.TopN(n, func(s string) float64 { return float64(len(s)) }, text{}), agg.Count[string]())
	}
	old, a := ranking(2), ranking(1)
	var acc []byte
	old.Init(&acc)
	conv, err := accschema.ConvertText(a, old.Kind(), "")
	if err := errors.Join(err, old.Add(&acc, "x"), old.Add(&acc, "yy")); err != nil {
		t.Fatal(err)
	}
	acc, err = conv.Append(nil, acc)
	if got, _ := old.Result(&acc); err != nil || !slices.Equal(got.First, []string{"yy"}) || got.Second != 2 {
		t.Errorf("got %v, %v", got, err)
	}
	_, err = accschema.ConvertText(agg.Top(1, func(s string) string { return s }), "ranking(1,string,avro cf1fbd0e)", "")
	if err == nil || !strings.Contains(err.Error(), "restore with the old type first") {
		t.Errorf("got %v, want a refusal of records without a schema", err)
	}
}
