package agg_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/accschema"
)

func TestSchemaOfANewerVersionIsRefused(t *testing.T) {
	_, err := accschema.ConvertText(agg.Pair(agg.Count[int](), agg.Count[int]()), `{"version":2}`)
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
	again, err := accschema.ConvertText(a, "")
	if err != nil || a.Add(&acc, "x") != nil || a.Add(&acc, "y") != nil {
		f.Fatal("cannot build the seed: ", err)
	}
	f.Add("", acc)
	f.Add(strings.ReplaceAll(accschema.Text(a), `"id":"string"`, `"id":"bytes"`), acc)
	f.Fuzz(func(t *testing.T, schema string, acc []byte) {
		if _, err := again.Append(nil, acc); err != nil {
			return
		}
		conv, err := accschema.ConvertText(a, schema)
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
