package main

import (
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func newHarness(t *testing.T) *streamtest.Harness[order, string] {
	service := startService()
	t.Cleanup(service.Close)
	return streamtest.New(t, func(orders stream.Stream[order]) stream.Stream[string] {
		out, failures := newCustomers(service.URL).enrich(orders)
		return stream.Union(stream.Map(out, enriched.String), failures)
	})
}

func TestRetryKeepsTheOrder(t *testing.T) {
	h := newHarness(t)
	h.Push(order{1, "c1"}, order{2, "c2"}, order{3, "c3"})
	h.Expect("order 1 is from Ada")
	h.AdvanceClock(time.Second)
	h.Expect("order 2 is from Grace", "order 3 is from Edsger")
}

func TestUnknownCustomerIsNotRetried(t *testing.T) {
	h := newHarness(t)
	h.Push(order{1, "c9"})
	h.Expect("order 1: unknown customer (attempts: 1)")
}

func TestRequestIsRepeatedAfterARestore(t *testing.T) {
	h := newHarness(t)
	h.Push(order{1, "c2"})
	h.Expect()
	h.Rescale(2)
	h.Expect("order 1 is from Grace")
}
