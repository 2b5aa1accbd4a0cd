package main

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

const (
	// maxAge is how old an event may be when it reaches the broker.
	maxAge = 30 * 24 * time.Hour
	// memory is how long ids, prices and windows are kept. It exceeds maxAge, so no operator drops an event as late.
	memory = 32 * 24 * time.Hour
)

var (
	late  = stream.AllowedLateness(memory)
	erase = stream.ForgetWhen(charge.erases)
)

type charges = stream.Keyed[string, charge]

// price drops the copies of events, and gives each event the plan of its time.
func price(events stream.Stream[usage], plans stream.Stream[plan]) (charges, stream.Stream[unbilled]) {
	recent := stream.Filter(events, usage.isRecent)
	unique := stream.Dedupe(stream.KeyBy(recent, usage.id), "unique", memory, stream.DedupeInEventTime())
	both := stream.Connect(stream.KeyBy(unique, usage.customer), stream.KeyBy(plans, plan.customer))
	all := stream.LeftTemporalJoin(both, "prices", stream.KeepForever, newCharge, late, stream.ForgetWhen(usage.erases))

	priced := stream.Filter(all, func(c charge) bool { return !c.lacksPlan() })
	tooOld := stream.Map(stream.Filter(events, usage.isTooOld), func(u usage) unbilled { return unbilled{u.ID, "too old"} })
	noPlan := stream.Map(stream.Filter(all, charge.lacksPlan), func(c charge) unbilled { return unbilled{c.Usage.ID, "no plan"} })
	return stream.KeyBy(priced, charge.customer), stream.Union(tooOld, noPlan)
}

func newCharge(u usage, p *plan) charge {
	if p == nil {
		return charge{Usage: u}
	}
	return charge{u, *p}
}

// meters emits the meter of each window at its end, and again for each late event.
func meters(in charges, id string, windows window.Assigner) stream.Stream[meter] {
	values := agg.Fields(
		agg.Into(func(m *meter) *int64 { return &m.Units }, agg.Sum(charge.units)),
		agg.Into(func(m *meter) *int64 { return &m.Users }, agg.DistinctExact(charge.user)),
		agg.Into(func(m *meter) *int64 { return &m.Largest }, agg.Max(charge.units)),
	)
	return stream.Aggregate(in, id, windows, values, func(customer string, w window.Span, m meter) meter {
		m.Customer, m.Starts, m.Ends = customer, w.StartTime(), w.EndTime()
		return m
	}, late, erase)
}

// invoices emits an invoice at the end of each period, and a correction for each later event. The trigger empties the
// window each time, so the lines of a period add up to its total.
func invoices(in charges) stream.Stream[line] {
	onlyNew := stream.Trigger(window.Purging(window.EventTimeTrigger()))
	newInvoicer := func(*state.Registry) invoicer { return invoicer{} }
	return stream.ProcessWindow(in, "invoices", window.By(billingPeriod), agg.Sum(charge.cost), newInvoicer, onlyNew, late, erase)
}

type invoicer struct{}

// ProcessWindow implements stream.WindowProcessor.
func (invoicer) ProcessWindow(ctx *stream.Ctx[string, line], f window.Firing, amount micros) error {
	kind := "invoice"
	if f.Timing == window.Late {
		kind = "correction"
	}
	ctx.Emit(line{ctx.Key(), f.Window.StartTime(), f.Window.EndTime(), kind, amount})
	return nil
}

// alerts keeps the balance of each customer, and emits the one that reaches 80 % of the prepaid amount.
func alerts(in charges) stream.Stream[balance] {
	values := agg.Fields(
		agg.Into(func(b *balance) *micros { return &b.Prepaid }, agg.Max(charge.prepaid)),
		agg.Into(func(b *balance) *micros { return &b.Spent }, agg.Sum(charge.cost)),
		agg.Into(func(b *balance) *micros { return &b.Last }, agg.ReduceOf(charge.cost, func(_, last micros) micros { return last })),
	)
	balances := stream.RunningAggregate(in, "balances", values, func(customer string, b balance) balance {
		b.Customer = customer
		return b
	}, erase)
	return stream.Filter(balances, func(b balance) bool {
		limit := b.Prepaid * 8 / 10
		return b.Spent-b.Last < limit && limit <= b.Spent
	})
}
