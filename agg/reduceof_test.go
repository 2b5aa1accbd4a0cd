package agg_test

import (
	"math/big"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func addInPlace(a, b *big.Int) *big.Int { return a.Add(a, b) }

func TestReduceOfReducesAFieldInOrder(t *testing.T) {
	users := agg.ReduceOf(func(c click) string { return c.User }, func(a, b string) string { return a + b })
	acc := run(t, users, click{User: "a"}, click{}, click{User: "b"})
	expect.NoError(t, users.Merge(acc, run(t, users)))
	expect.NoError(t, users.Merge(acc, run(t, users, click{User: "c"})))
	if got, ok := users.Result(acc); got != "abc" || !ok {
		t.Errorf("got %q, %v, want abc", got, ok)
	}
	if got, ok := result(t, users); ok {
		t.Errorf("no records have the result %q", got)
	}
}

// An aggregator that wraps ReduceOf may call it several times before the engine encodes the accumulator.
func TestReduceOfChangesNeitherARecordNorAMergedAccumulator(t *testing.T) {
	sum, record := agg.ReduceOf(same[*big.Int], addInPlace), big.NewInt(1)
	other, acc := run(t, sum, record, record, record), run(t, sum)
	expect.NoError(t, sum.Merge(acc, other))
	expect.NoError(t, sum.Merge(acc, other))
	if record.Int64() != 1 || other.Value.Int64() != 3 || acc.Value.Int64() != 6 {
		t.Errorf("got %v, %v and %v, want 1, 3 and 6", record, other.Value, acc.Value)
	}
}

func TestReduceOfReportsMistakes(t *testing.T) {
	expect.Error(t, agg.Err(agg.ReduceOf[click](nil, addInPlace)), "agg.ReduceOf: a function is nil")
	expect.Error(t, agg.Err(agg.ReduceOf(same[*big.Int], nil)), "agg.ReduceOf: a function is nil")
	type hidden struct{ digits []byte }
	longer := func(a, b hidden) hidden { return hidden{append(a.digits, b.digits...)} }
	expect.Error(t, agg.Err(agg.Pair(agg.Count[hidden](), agg.ReduceOf(same[hidden], longer))), "digits")
}
