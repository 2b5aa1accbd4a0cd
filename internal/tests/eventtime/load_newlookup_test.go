//go:build long

package eventtime

import (
	"maps"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// withoutLookup runs the first version of a job, which reads two versions of a price and drops them. An order follows.
func (s *shop) withoutLookup() {
	s.prices.Push(0, 10)
	s.run(func(j *stream.Job) numbers {
		stream.To(s.prices.Stream(j, "prices", inOrder.Idle(time.Second)), "old", connector.Discard[int64]())
		return s.orders.Stream(j, "orders", inOrder)
	})
	s.orders.Push(100, 201)
}

// withLookup is the second version, in which the source with the id values feeds a lookup.
func (s *shop) withLookup(lookUp func(orders, prices numbers) numbers, old, values string) func(*stream.Job) numbers {
	return func(j *stream.Job) numbers {
		prices := s.prices.Stream(j, old, inOrder.Idle(time.Second))
		stream.To(prices, "old", connector.Discard[int64]())
		if values != old {
			prices = stream.FromSlice(j, values, []int64{0, 10}, inOrder)
		}
		orders := s.orders.Stream(j, "orders", inOrder)
		// The order 201 only advances event time.
		return lookUp(stream.Filter(orders, func(n int64) bool { return n == 100 }), prices)
	}
}

func TestLookupThatWouldStartEmptyIsRefused(t *testing.T) {
	all := maps.Clone(lookups)
	delete(all, "CoProcess") // Its state may hold anything.
	all["LeftTemporalJoin"] = func(o, p numbers) numbers {
		return stream.LeftTemporalJoin(stream.Connect(byLastDigit(o), byLastDigit(p)), "op", stream.KeepForever, versionOf)
	}
	for name, lookUp := range all {
		inShop(t, name+"/refusal, then a further source", func(s *shop) {
			s.withoutLookup()
			h, err := s.start(s.withLookup(lookUp, "prices", "prices"))
			if err == nil {
				err = h.Wait()
			}
			expect.Error(s.T, err, `operator "op"`, "begins empty", `source "prices"`, "a new id", "--allow-non-restored-state")
			s.run(s.withLookup(lookUp, "prices", "prices-2"))
			s.want(2)
			s.warnings.Store(0) // The restore reports a new operator.
		})
		inShop(t, name+"/new id", func(s *shop) {
			s.withoutLookup()
			s.run(func(j *stream.Job) numbers {
				orders := stream.Filter(s.orders.Stream(j, "orders", inOrder), func(n int64) bool { return n == 100 })
				return lookUp(orders, stream.FromSlice(j, "prices-2", []int64{0, 10}, inOrder))
			}, runner.WithAllowNonRestoredState())
			s.want(2)
			s.warnings.Store(0) // The restore reports what it drops.
		})
		inShop(t, name+"/flag alone", func(s *shop) {
			s.warnings.text = "begins empty"
			s.withoutLookup()
			s.run(s.withLookup(lookUp, "prices", "prices"), runner.WithAllowNonRestoredState())
			s.want(0)
			if s.warnings.Swap(0) == 0 {
				s.Error("the restore does not report the empty lookup")
			}
		})
	}
}

func TestNewLookupGetsAllRowsOfAStoredTable(t *testing.T) {
	inShop(t, "changes", func(s *shop) {
		version := func(looksUp bool) func(*stream.Job) numbers {
			return func(j *stream.Job) numbers {
				prices := table.Latest(byLastDigit(s.prices.Stream(j, "prices")), "latest")
				orders := table.Enrich(byLastDigit(s.orders.Stream(j, "orders")), prices, "enrich", func(n int64, _ *int64) int64 { return n })
				if !looksUp {
					return orders
				}
				values := stream.Map(table.Changes(prices, "changes"), func(c table.Change[int64, int64]) int64 { return *c.New })
				return joinPrices(orders, values)
			}
		}
		s.prices.Push(0, 10)
		s.run(version(false))
		s.orders.Push(0)
		s.run(version(true))
		s.want(2)
		s.warnings.Store(0) // The restore reports a new operator.
	})
}
