//go:build long

package eventtime

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// shop runs the versions of a job with one checkpoint directory, in virtual time. No run may warn.
type shop struct {
	*testing.T
	dir            string
	orders, prices *streamtest.Source[int64]
	out            *collect.Sink[int64]
	warnings       *logCount
}

func inShop(t *testing.T, name string, test func(*shop)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &shop{t, t.TempDir(), streamtest.NewSource[int64](t), streamtest.NewSource[int64](t), collect.NewExactlyOnce[int64](), &logCount{text: "level=WARN"}}
			test(s)
			if n := s.warnings.Load(); n > 0 {
				t.Errorf("got %d warnings", n)
			}
		})
	})
}

func (s *shop) start(build func(*stream.Job) numbers, opts ...runner.Option) (*runner.Handle, error) {
	return runner.Start(s.Context(), "shop", func(j *stream.Job) { stream.To(build(j), "out", s.out) }, append(opts,
		runner.WithParallelism(2), runner.WithLogger(warningsTo(s.warnings)), runner.WithOption("execution.checkpointing.dir", s.dir))...)
}

// run stops the job after it has had the time to read its input.
func (s *shop) run(build func(*stream.Job) numbers, opts ...runner.Option) {
	s.Helper()
	h, err := s.start(build, opts...)
	expect.NoError(s.T, err)
	<-time.After(5 * time.Second)
	expect.NoError(s.T, h.Stop(s.Context()))
}

func (s *shop) want(results ...int64) {
	s.Helper()
	if got := slices.Sorted(slices.Values(s.out.Values())); !slices.Equal(got, results) {
		s.Errorf("got %v, want %v", got, results)
	}
}

// slowPrices lets the orders win any race with the prices.
func slowPrices(prices numbers) numbers {
	return stream.Map(prices, func(n int64) int64 { <-time.After(100 * time.Millisecond); return n }, stream.Parallelism(1))
}

func versionOf(_ int64, price *int64) int64 {
	if price == nil {
		return 0
	}
	return *price/priceKeys + 1
}

// lookups emit the number of versions that the price of each order has had.
var lookups = map[string]func(orders, prices numbers) numbers{
	"LeftLatestJoin": func(o, p numbers) numbers {
		return stream.LeftLatestJoin(stream.Connect(byLastDigit(o), byLastDigit(p)), "op", stream.KeepForever, versionOf)
	},
	"KeyedBroadcastProcess": func(o, p numbers) numbers {
		return stream.KeyedBroadcastProcess(stream.Connect(byLastDigit(o), stream.Broadcast(p)), "op", newAllPrices[int64])
	},
	"BroadcastProcess": func(o, p numbers) numbers {
		return stream.BroadcastProcess(stream.Connect(o, stream.Broadcast(p)), "op", newAllPrices[stream.NoKey])
	},
	"Enrich": func(o, p numbers) numbers {
		return table.Enrich(byLastDigit(o), table.Latest(byLastDigit(p), "op"), "enrich", versionOf)
	},
	"CoProcess": func(o, p numbers) numbers {
		return stream.CoProcess(stream.Connect(byLastDigit(o), byLastDigit(p)), "op", newKeyedPrices, stream.LoadFirst())
	},
}

func TestLookupReadsItsValuesFirstAtEachStart(t *testing.T) {
	for name, lookUp := range lookups {
		inShop(t, name, func(s *shop) {
			build := func(j *stream.Job) numbers {
				return lookUp(s.orders.Stream(j, "orders"), slowPrices(s.prices.Stream(j, "prices")))
			}
			s.prices.Push(0, 10)
			s.orders.Push(0)
			s.run(build)
			s.prices.Push(20, 30)
			s.orders.Push(0)
			s.run(build)
			s.want(2, 4)
		})
	}
}

func TestLookupThatCannotLoadFirstRuns(t *testing.T) {
	inShop(t, "one source for both streams", func(s *shop) {
		s.orders.Push(0, 30)
		s.run(func(j *stream.Job) numbers {
			all := s.orders.Stream(j, "all")
			orders := stream.Filter(all, func(n int64) bool { return n < priceKeys }, stream.Parallelism(1))
			prices := stream.Filter(all, func(n int64) bool { return n >= priceKeys }, stream.Parallelism(1))
			return joinPrices(orders, prices)
		})
		s.want(4)
	})
	inShop(t, "lookups in each other", func(s *shop) {
		s.orders.Push(10)
		s.prices.Push(30)
		s.run(func(j *stream.Job) numbers {
			a, b := s.orders.Stream(j, "a"), s.prices.Stream(j, "b")
			back := stream.LatestJoin(stream.Connect(byLastDigit(b), byLastDigit(a)), "back", stream.KeepForever, func(_, n int64) int64 { return -n })
			return stream.Union(joinPrices(a, b), back)
		})
		s.want(-10, 4)
	})
	inShop(t, "after a function that does not load first", func(s *shop) {
		s.orders.Push(0)
		s.prices.Push(30)
		s.run(func(j *stream.Job) numbers {
			prices := s.prices.Stream(j, "prices")
			priced := stream.CoProcess(stream.Connect(byLastDigit(s.orders.Stream(j, "orders")), byLastDigit(prices)), "op", newKeyedPrices)
			return joinPrices(stream.Map(priced, func(int64) int64 { return 0 }), prices)
		})
		s.want(4)
	})
	inShop(t, "source without a known backlog", func(s *shop) {
		build := func(j *stream.Job) numbers {
			endless := datagen.Source(-1, func(int64) int64 { return 30 }, datagen.Rate(10))
			return joinPrices(s.orders.Stream(j, "orders"), stream.From(j, "prices", endless))
		}
		for range 2 {
			s.orders.Push(0)
			s.run(build)
		}
		s.want(4, 4)
	})
}

func TestRestartWithFinishedValuesDoesNotWarn(t *testing.T) {
	inShop(t, "slice", func(s *shop) {
		for range 2 {
			s.orders.Push(0)
			s.run(func(j *stream.Job) numbers {
				return joinPrices(s.orders.Stream(j, "orders"), stream.FromSlice(j, "prices", []int64{30}))
			})
		}
		s.want(4, 4)
	})
}

func TestLateRecordStaysInItsWindowAfterALatestJoin(t *testing.T) {
	inShop(t, "allowed lateness", func(s *shop) {
		s.prices.Push(0)
		h, err := s.start(func(j *stream.Job) numbers {
			prices := s.prices.Stream(j, "prices", watermark.NoEventTime[int64]())
			joined := joinPrices(s.orders.Stream(j, "orders", inOrder), prices)
			startOf := func(w window.Span, _ int64) int64 { return w.Start / 1000 }
			return stream.AggregateAll(joined, "count", window.Tumbling(time.Minute), agg.Count[int64](), startOf, stream.AllowedLateness(time.Hour))
		})
		expect.NoError(s.T, err)
		s.orders.Push(150)
		<-time.After(time.Second)
		s.orders.Push(30)
		<-time.After(time.Second)
		_, err = h.DrainWithSavepoint(s.Context(), s.TempDir())
		expect.NoError(s.T, err)
		expect.NoError(s.T, h.Wait())
		s.want(0, 120)
	})
}
