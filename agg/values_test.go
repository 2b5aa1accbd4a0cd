package agg_test

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestCollectAndDistinctExactMergeInAnyGrouping(t *testing.T) {
	a, random := agg.Pair(agg.Collect(same[int64]), agg.DistinctExact(same[int64])), rand.New(rand.NewPCG(1, 2))
	for _, spread := range []int64{1, 40, 1 << 40} {
		acc, all := run(t, a), []int64(nil)
		for range 30 {
			part := make([]int64, random.IntN(200))
			for i := range part {
				part[i] = random.Int64N(spread)
			}
			if err := a.Merge(acc, run(t, a, part...)); err != nil {
				t.Fatal(err)
			}
			all = append(all, part...)
			got, _ := a.Result(acc)
			if want := len(slices.Compact(slices.Sorted(slices.Values(all)))); !slices.Equal(got.First, all) || got.Second != int64(want) {
				t.Fatalf("the result has %d values, %d of them distinct; want %d and %d", len(got.First), got.Second, len(all), want)
			}
		}
	}
}

func TestDistinctExactComparesAsKeys(t *testing.T) {
	type value struct {
		At time.Time
		X  float64
	}
	at := time.Unix(5, 0)
	got, _ := result(t, agg.DistinctExact(same[value]), value{at.UTC(), 0}, value{at.In(time.FixedZone("", 60)), math.Copysign(0, -1)}, value{at, math.NaN()}, value{at, math.NaN()})
	if got != 2 {
		t.Errorf("the count is %d, want 2", got)
	}
}

func TestCollectAndDistinctExactRefuseMistakes(t *testing.T) {
	expect.Error(t, agg.Err(agg.Collect[int64, int64](nil)), "collect: the function")
	expect.Error(t, agg.Err(agg.Collect(same[func()])), "collect: ")
	expect.Error(t, agg.Err(agg.DistinctExact[int64, int64](nil)), "distinct count: the function")
	expect.Error(t, agg.Err(agg.DistinctExact(same[*int])), "distinct count: ")
	if got, ok := result(t, agg.Collect(same[int64])); ok {
		t.Errorf("no records have the result %v", got)
	}
}

// The bytes are those of docs/internals/format/aggregates.md.
func TestStoredCollectAndDistinctExact(t *testing.T) {
	list, set := []byte("\x02ab\x00\x02ab"), []byte("\x03\x00\x00\x00\x00\x00\x00\x00\x02ab\x00\x02ab")
	if got, _ := agg.Collect(same[string]).Result(&list); !slices.Equal(got, []string{"ab", "", "ab"}) {
		t.Errorf("the list is %q", got)
	}
	count := agg.DistinctExact(same[string])
	if got, _ := count.Result(&set); got != 2 || count.Kind() != "distinct-exact(string)" {
		t.Errorf("%s counts %d", count.Kind(), got)
	}
}

func TestCollectConvertsStoredValues(t *testing.T) {
	type before struct{ User string }
	type after struct {
		N    int64
		User string
	}
	old, changed := agg.Collect(same[before]), agg.Collect(same[after])
	conv, err := accschema.ConvertText(changed, old.Kind(), accschema.Text(old))
	if err != nil {
		t.Fatal(err)
	}
	acc, err := conv.Append(nil, *run(t, old, before{"a"}, before{"b"}))
	if got, _ := changed.Result(&acc); err != nil || !reflect.DeepEqual(got, []after{{0, "a"}, {0, "b"}}) {
		t.Errorf("the values are %v, %v", got, err)
	}
	_, err = accschema.ConvertText(agg.Collect(same[int64]), old.Kind(), accschema.Text(old))
	expect.Error(t, err, "its values")
}
