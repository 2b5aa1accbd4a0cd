//go:build long

package operators

import (
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// decimal has the shape of the types of decimal libraries: unexported fields, a pointer, and marshalers.
type decimal struct{ cents *big.Int }

func (d decimal) add(other decimal) decimal { return decimal{addInPlace(d.cents, other.cents)} }
func (d decimal) String() string            { return d.cents.String() }

func (d decimal) MarshalText() ([]byte, error) {
	if d.cents == nil {
		return []byte("0"), nil
	}
	return d.cents.MarshalText()
}

func (d *decimal) UnmarshalText(text []byte) error {
	d.cents = new(big.Int)
	return d.cents.UnmarshalText(text)
}

// smallDecimal has unexported fields, but no pointer.
type smallDecimal struct {
	scale int8
	units int64
}

func (d smallDecimal) MarshalText() ([]byte, error) { return fmt.Append(nil, d.units, d.scale), nil }

func (d *smallDecimal) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), &d.units, &d.scale)
	return err
}

func addInPlace(a, b *big.Int) *big.Int { return a.Add(a, b) }

// prices belong to all records with that price, so a change of a record spoils later results.
var prices = func() (all [1000]*big.Int) {
	for i := range all {
		all[i] = big.NewInt(int64(i))
	}
	return all
}()

func (r rec) bigPrice() *big.Int    { return prices[r.N] }
func (r rec) decimalPrice() decimal { return decimal{r.bigPrice()} }
func (r rec) thirds() *big.Rat      { return big.NewRat(r.N, 3) }
func (r rec) note() string          { return r.Text }
func (r rec) isDear() bool          { return r.N >= 800 }

func leastText(a, b string) string { return min(a, b) }

func TestReduceOfEqualsTheModel(t *testing.T) {
	t.Parallel()
	type totals struct {
		Thirds *big.Rat
		Dear   *decimal
		Small  smallDecimal
		Both   agg.Both[string, *big.Int]
	}
	small := func(b rec) smallDecimal { return smallDecimal{2, b.N} }
	addSmall := func(a, b smallDecimal) smallDecimal { return smallDecimal{a.scale, a.units + b.units} }
	sum := agg.ReduceOf(rec.bigPrice, addInPlace)
	fields := agg.Fields(
		agg.Into(func(s *totals) **big.Rat { return &s.Thirds }, agg.ReduceOf(rec.thirds, func(a, b *big.Rat) *big.Rat { return a.Add(a, b) })),
		agg.IntoPointer(func(s *totals) **decimal { return &s.Dear }, agg.Filter(agg.ReduceOf(rec.decimalPrice, decimal.add), rec.isDear)),
		agg.Into(func(s *totals) *smallDecimal { return &s.Small }, agg.ReduceOf(small, addSmall)),
		agg.Into(func(s *totals) *agg.Both[string, *big.Int] { return &s.Both }, agg.Pair(agg.ReduceOf(rec.note, leastText), sum)))
	describe := func(s totals) string {
		return fmt.Sprintln(s.Thirds, s.Dear, s.Small, s.Both.First, s.Both.Second)
	}
	model := func(all []rec) (s totals) {
		var total, dear int64
		s.Both.First = all[0].Text
		for _, b := range all {
			total += b.N
			s.Both.First = min(s.Both.First, b.Text)
			if b.isDear() {
				dear += b.N
				s.Dear = &decimal{big.NewInt(dear)}
			}
		}
		s.Thirds, s.Small, s.Both.Second = big.NewRat(total, 3), smallDecimal{2, total}, big.NewInt(total)
		return s
	}
	byModel := func(text func(totals) string) func(recs) recs {
		return everyAggregate(agg.Collect(func(b rec) rec { return b }), func(all []rec) string { return text(model(all)) })
	}
	for name, jobs := range map[string][2]func(recs) recs{
		"alone":  {everyAggregate(sum, (*big.Int).String), byModel(func(s totals) string { return s.Both.Second.String() })},
		"nested": {everyAggregate(fields, describe), byModel(describe)},
	} {
		expectEqualResults(t, name, jobs[0], jobs[1])
	}
}

// summer emits the result of an aggregating state after each record.
type summer struct {
	sum state.Aggregating[rec, agg.Folded[*big.Int], *big.Int]
}

func (s *summer) Process(c *stream.Ctx[string, *big.Int], b rec) error {
	if err := s.sum.Add(b); err != nil {
		return err
	}
	total, _, err := s.sum.Get()
	c.Emit(total)
	return err
}

// The results are read only at the end, so a later record must not have changed them.
func TestReduceOfChangesNoRecordAndNoResult(t *testing.T) {
	t.Parallel()
	type sums = stream.Stream[*big.Int]
	sum := agg.ReduceOf(rec.bigPrice, addInPlace)
	windows := func(w window.Assigner, opts ...stream.Option) func(recs) sums {
		return func(in recs) sums {
			return stream.Aggregate(byKey(in), "op", w, sum, func(_ string, _ window.Span, n *big.Int) *big.Int { return n }, opts...)
		}
	}
	const ms = time.Millisecond
	each := stream.Trigger(window.CountTrigger(1))
	for name, c := range map[string]struct {
		job  func(recs) sums
		want string
	}{
		"sliding":       {windows(window.Sliding(2*ms, ms)), "[1 3 6 4]"},
		"cumulative":    {windows(window.Cumulative(3*ms, ms)), "[1 3 7]"},
		"days":          {windows(window.Days(time.UTC), each), "[1 3 7]"},
		"sessions":      {windows(window.Session(5*ms), each), "[1 3 7]"},
		"global":        {windows(window.Global(), each), "[1 3 7]"},
		"sliding count": {windows(window.SlidingCount(2, 1)), "[1 3 6]"},
		"running": {func(in recs) sums {
			return stream.RunningAggregate(byKey(in), "op", sum, func(_ string, n *big.Int) *big.Int { return n })
		}, "[1 3 7]"},
		"state": {func(in recs) sums {
			return stream.Process(byKey(in), "op", func(r *state.Registry) *summer { return &summer{state.AggregatingIn(r, "sum", sum)} })
		}, "[1 3 7]"},
	} {
		h := streamtest.New(t, c.job)
		for i := range int64(3) {
			h.PushAt(time.UnixMilli(i), rec{N: 1 << i})
		}
		h.End()
		if got := fmt.Sprint(h.Take()); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
		if got := fmt.Sprint(prices[:5]); got != "[0 1 2 3 4]" {
			t.Fatalf("%s: the records have changed to %s", name, got)
		}
	}
}

func TestReduceOfFollowsTheDeletionOfRows(t *testing.T) {
	t.Parallel()
	h := streamtest.New(t, func(in recs) recs {
		rows := table.Latest(stream.KeyBy(in, rec.note), "rows", stream.DeleteWhen(func(b rec) bool { return b.N == 0 }))
		sums := table.GroupBy(rows, "sums", func(b rec) string { return b.Key }, agg.ReduceOf(rec.bigPrice, addInPlace))
		return stream.Map(table.Changes(sums, "changes"), func(c table.Change[string, *big.Int]) rec {
			if c.New == nil {
				return rec{Text: "deleted"}
			}
			return rec{N: (*c.New).Int64()}
		})
	})
	const rows = 200 // The group needs a tree of partial results.
	var total int64
	for price := int64(1); price <= rows; price++ {
		total += price
		h.Push(rec{Text: fmt.Sprint(price), N: price})
		h.Expect(rec{N: total})
	}
	h = h.Restore(h.Snapshot(), streamtest.Backend(stream.LSM))
	for price := int64(1); price < rows; price++ {
		total -= price
		h.Push(rec{Text: fmt.Sprint(price)})
		h.Expect(rec{N: total})
	}
	h.Push(rec{Text: fmt.Sprint(rows)})
	h.Expect(rec{Text: "deleted"})
}

// hourlyText returns a job that emits the result of each hour as a note.
func hourlyText[Acc, R any](a agg.Aggregator[rec, Acc, R], opts ...stream.Option) func(recs) recs {
	return func(in recs) recs {
		text := func(_ string, _ window.Span, r R) rec { return rec{Text: fmt.Sprint(r)} }
		return stream.Aggregate(byKey(in), "hourly", window.Tumbling(time.Hour), a, text, opts...)
	}
}

func TestReduceOfOfAnotherTypeNeedsAMigration(t *testing.T) {
	t.Parallel()
	sum := agg.ReduceOf(rec.bigPrice, addInPlace)
	for _, c := range []struct {
		before    func(recs) recs
		migration stream.Option
	}{
		{hourlyText(agg.Sum(rec.n)), stream.MigrateAccumulator(func(n int64) (agg.Folded[*big.Int], error) {
			return agg.Folded[*big.Int]{Value: big.NewInt(n), Seen: true}, nil
		})},
		{hourlyText(agg.ReduceOf(rec.n, addIntegers)), stream.MigrateAccumulator(func(f agg.Folded[int64]) (agg.Folded[*big.Int], error) {
			return agg.Folded[*big.Int]{Value: big.NewInt(f.Value), Seen: f.Seen}, nil
		})},
	} {
		h := streamtest.New(t, c.before)
		h.PushAt(time.UnixMilli(1), rec{N: 5})
		stored := h.Snapshot()

		h = streamtest.New(t, hourlyText(sum))
		expect.Error(t, h.Try(func() { h.Restore(stored) }), "MigrateAccumulator")

		h = streamtest.New(t, hourlyText(sum, c.migration)).Restore(stored)
		h.PushAt(time.UnixMilli(2), rec{N: 2})
		h.End()
		h.Expect(rec{Text: "7"})
	}
}

func addIntegers(a, b int64) int64 { return a + b }

// BenchmarkReduceOf runs a job with a tumbling window, in which an operation is one record.
func BenchmarkReduceOf(b *testing.B) {
	for _, c := range []struct {
		name string
		job  func(recs) recs
	}{
		{"Sum", hourlyText(agg.Sum(rec.n))},
		{"int64", hourlyText(agg.ReduceOf(rec.n, addIntegers))},
		{"string", hourlyText(agg.ReduceOf(rec.note, leastText))},
		{"big.Int", hourlyText(agg.ReduceOf(rec.bigPrice, addInPlace))},
		{"decimal", hourlyText(agg.ReduceOf(rec.decimalPrice, decimal.add))},
	} {
		b.Run(c.name, func(b *testing.B) {
			cycle := make([]jobtest.Item[rec], 10_000)
			for i := range cycle {
				cycle[i] = jobtest.R(rec{Key: fmt.Sprint("key-", i), N: int64(i % len(prices)), Text: "a note"}, 0)
			}
			in := slices.Repeat(cycle, b.N/len(cycle)+1)[:b.N]
			b.ReportAllocs()
			b.ResetTimer()
			jobtest.Run(b, local.Options{}, func(j *stream.Job) { stream.To(c.job(jobtest.Script(j, "in", in...)), "out", collect.New[rec]()) })
		})
	}
}
