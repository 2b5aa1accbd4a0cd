package main

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

func march(day, hour int) time.Time { return time.Date(2026, time.March, day, hour, 0, 0, 0, time.UTC) }

// In Paris, the period from 15 March begins in winter time and ends in summer time.
var (
	parisPlan              = plan{Customer: "ann", Zone: "Europe/Paris", BillingDay: 15, Price: 10, Prepaid: 100}
	february, march15, end = march(14, 23).AddDate(0, -1, 0), march(14, 23), march(14, 22).AddDate(0, 1, 0)
)

func event(id, user string, units int64, at time.Time) usage {
	return usage{ID: id, Customer: "ann", User: user, Units: units, Time: at}
}

// start runs the job up to one of its results. Ann has had parisPlan since 1 March.
func start[T any](t *testing.T, results func(charges) stream.Stream[T]) *streamtest.ConnectedHarness[usage, plan, T] {
	h := streamtest.NewConnected(t, func(events stream.Stream[usage], plans stream.Stream[plan]) stream.Stream[T] {
		priced, rest := price(events, plans)
		return stream.Union(results(priced), stream.Map(rest, func(unbilled) (zero T) { return zero }))
	}, streamtest.Timestamps(usage.time))
	h.PushSecondAt(march(1, 0), parisPlan)
	return h
}

func TestLateEventIsCorrectedAtThePriceOfItsTime(t *testing.T) {
	h := start(t, invoices)
	dearer := parisPlan
	dearer.Price = 20
	h.PushSecondAt(march(10, 0), dearer)
	first := event("e1", "u1", 1, march(9, 0))
	h.Push(first, event("e2", "u1", 2, march(14, 22)), event("e3", "u1", 4, march(14, 23)))
	h.Watermark(march(20, 0))
	h.Expect(line{"ann", february, march15, "invoice", 1*10 + 2*20})

	h.Push(first, event("e4", "u1", 8, march(9, 0)))
	h.Expect(line{"ann", february, march15, "correction", 8 * 10})
	h.End()
	h.Expect(line{"ann", march15, end, "invoice", 4 * 20})
}

func TestLateEventUpdatesItsMeter(t *testing.T) {
	h := start(t, func(in charges) stream.Stream[meter] { return meters(in, "hours", window.Tumbling(time.Hour)) })
	h.Push(event("e1", "u1", 3, march(2, 10)), event("e2", "u1", 4, march(2, 10)))
	h.Watermark(march(20, 0))
	h.Expect(meter{"ann", march(2, 10), march(2, 11), 7, 1, 4})
	h.Push(event("e3", "u2", 1, march(2, 10)))
	h.Expect(meter{"ann", march(2, 10), march(2, 11), 8, 2, 4})
}

func TestOneAlert(t *testing.T) {
	h := start(t, alerts)
	h.Push(event("e1", "u1", 7, march(2, 0)), event("e2", "u1", 1, march(3, 0)), event("e3", "u1", 5, march(4, 0)))
	h.End()
	h.Expect(balance{Customer: "ann", Prepaid: 100, Spent: 80, Last: 10})
}

func TestErasedCustomerLeavesNoState(t *testing.T) {
	h := start(t, invoices)
	h.Push(event("e1", "u1", 1, march(2, 0)), event("e2", "u1", 2, march(16, 0)))
	h.Push(usage{ID: "e3", Customer: "ann", Erase: true, Time: march(17, 0)})
	h.Watermark(march(18, 0))
	h.Expect(line{"ann", february, march15, "invoice", 10}) // Only the period that had ended.
	for _, name := range []string{"versions", "records"} {
		if keys := streamtest.Keys[string](h, name); len(keys) > 0 {
			t.Errorf("the state %s still has %q", name, keys)
		}
	}
	h.End()
	h.Expect()
}

func TestClockOfAClient(t *testing.T) {
	arrival := march(10, 0)
	for message, want := range map[string]usage{
		`{"time":"2026-03-01T00:00:00Z"}`: {Time: march(1, 0)},
		`{"time":"2099-01-01T00:00:00Z"}`: {Time: arrival},
		`{"time":"1970-01-01T00:00:00Z"}`: {Time: arrival, TooOld: true},
		`{"erase":true}`:                  {Time: arrival, Erase: true},
	} {
		var got usage
		err := decodeUsage(&kafka.Record{Value: []byte(message), Timestamp: arrival}, func(u usage, _ int64) { got = u })
		if err != nil || !got.Time.Equal(want.Time) || got.TooOld != want.TooOld {
			t.Errorf("%s gives %+v (error %v), want %+v", message, got, err, want)
		}
	}
}
