package main

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

var operatorFeatures = []feature{
	{name: "window-by", baseline: "Tumbling", build: windowBy},
	{name: "reduce-of", baseline: "Sum", build: reduceOf},
	{name: "ttl-in-event-time", baseline: "the wall clock", build: ttlInEventTime},
	{name: "late-temporal-join", baseline: "no AllowedLateness", build: lateTemporalJoin},
	{name: "forget-tumbling", baseline: "no ForgetWhen", build: forgetTumbling},
	{name: "forget-sliding", baseline: "no ForgetWhen", build: forgetSliding},
	{name: "forget-running", baseline: "no ForgetWhen", build: forgetRunning},
	{name: "forget-dedupe", baseline: "no ForgetWhen", build: forgetDedupe},
	{name: "forget-in-function", baseline: "Clear", build: forgetInFunction},
	{name: "dedupe-in-event-time", baseline: "the wall clock", build: dedupeInEventTime},
	{name: "assign-event-time", baseline: "a strategy in From", build: assignEventTime},
	{name: "branches", baseline: "records that need no copy", build: branches},
	{
		name: "erase-within", baseline: "seven days", build: func(t trial, _ bool) { running(t) },
		options: []runner.Option{runner.WithOption("state.erase-within", "5s")},
	},
}

// windowsPerInput leaves each key a few records in each window.
const windowsPerInput = 5

var forgetRequests = stream.ForgetWhen(event.isRequest)

func windowed[Acc any](s stream.Keyed[string, event], w window.Assigner, a agg.Aggregator[event, Acc, int64], options ...stream.Option) {
	discard(stream.Aggregate(s, "windows", w, a, func(_ string, _ window.Span, n int64) int64 { return n }, options...))
}

func running(t trial, options ...stream.Option) {
	discard(stream.RunningAggregate(t.byCustomer(), "totals", agg.Sum(event.units), func(_ string, n int64) int64 { return n }, options...))
}

func (in input) tumbling() window.Assigner { return window.Tumbling(in.span(windowsPerInput)) }

func windowBy(t trial, on bool) {
	size := t.span(windowsPerInput).Milliseconds()
	by := window.By(func(e event, _ time.Time) (start, end time.Time) {
		first := e.Millis / size * size
		return time.UnixMilli(first), time.UnixMilli(first + size)
	})
	windowed(t.byCustomer(), either(on, by, t.tumbling()), agg.Sum(event.units))
}

func reduceOf(t trial, on bool) {
	if on {
		windowed(t.byCustomer(), t.tumbling(), agg.ReduceOf(event.units, func(a, b int64) int64 { return a + b }))
	} else {
		windowed(t.byCustomer(), t.tumbling(), agg.Sum(event.units))
	}
}

func ttlInEventTime(t trial, on bool) {
	running(t, stream.TimeToLive(t.span(recordsPerKey), when[state.TTLOption](on, state.InEventTime)...))
}

func lateTemporalJoin(t trial, on bool) {
	const eventsPerPrice = 5
	price := func(i int64) event { return t.event(i * eventsPerPrice) }
	prices := stream.From(t.job, "prices", datagen.Source(t.records/eventsPerPrice, price, datagen.Interleaved()), eventTime)
	both := stream.Connect(t.byCustomer(), stream.KeyBy(prices, event.customer))
	isPriced := func(_ event, price *event) bool { return price != nil }
	discard(stream.LeftTemporalJoin(both, "priced", stream.KeepForever, isPriced, when(on, stream.AllowedLateness(t.span(2)))...))
}

func forgetTumbling(t trial, on bool) {
	windowed(t.byCustomer(), t.tumbling(), agg.Sum(event.units), when(on, forgetRequests)...)
}

func forgetSliding(t trial, on bool) {
	slide := t.span(windowsPerInput)
	windowed(t.byCustomer(), window.Sliding(4*slide, slide), agg.Sum(event.units), when(on, forgetRequests)...)
}

func forgetRunning(t trial, on bool) { running(t, when(on, forgetRequests)...) }

func dedupe(t trial, options ...stream.Option) {
	discard(stream.Dedupe(stream.KeyBy(t.events(), event.id), "unique", t.span(1), options...))
}

func forgetDedupe(t trial, on bool)      { dedupe(t, when(on, forgetRequests)...) }
func dedupeInEventTime(t trial, on bool) { dedupe(t, when(on, stream.DedupeInEventTime())...) }

// lastUnits keeps a value for each key, and removes it at a request.
type lastUnits struct {
	units   state.Value[int64]
	forgets bool
}

func (l *lastUnits) Process(ctx *stream.Ctx[string, int64], e event) error {
	switch {
	case !e.isRequest():
		return l.units.Set(e.Units)
	case l.forgets:
		return ctx.Forget()
	}
	return l.units.Clear()
}

func forgetInFunction(t trial, on bool) {
	discard(stream.Process(t.byCustomer(), "last", func(r *state.Registry) *lastUnits {
		return &lastUnits{units: state.ValueIn[int64](r, "units"), forgets: on}
	}))
}

func assignEventTime(t trial, on bool) {
	events := stream.From(t.job, "events", t.source(), when(!on, eventTime)...)
	if on {
		events = stream.AssignEventTime(events, "times", eventTime)
	}
	windowed(stream.KeyBy(events, event.customer), t.tumbling(), agg.Sum(event.units))
}

func branches(t trial, on bool) {
	labels := func(e event) map[string]string { return map[string]string{"customer": e.Customer, "plan": "free"} }
	if on {
		twoBranches(stream.Map(t.events(), labels))
		return
	}
	// Branches share a pointer to a struct with an unexported field.
	type sealed struct{ labels map[string]string }
	twoBranches(stream.Map(t.events(), func(e event) *sealed { return &sealed{labels(e)} }))
}

func twoBranches[T any](s stream.Stream[T]) {
	for _, id := range []string{"first", "second"} {
		stream.To(stream.Map(s, func(T) bool { return true }), id, connector.Discard[bool]())
	}
}
