package main

import (
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// jobs must compute the same as those of bench/peers/flink/src/main/java/anchor/Orders.java, which lacks the last five.
var jobs = []string{
	"index", "buffer", "sessions", "join", "totals", "reduce", "pattern", "ahead", "catch-up", "totals-context",
	"balances", "generator",
}

// paymentsLead reports whether the payments of a job are ahead of its orders in event time.
func paymentsLead(job string) bool { return job == "ahead" || job == "catch-up" }

// leadOf returns by how many records the payments are ahead at the record n of a source subtask. The result is even, and
// at most full. In catch-up, the payments advance at half the speed from the record full on, so the lead ends at 3*full.
func leadOf(job string, full, n int64) int64 {
	switch job {
	case "ahead":
		return full
	case "catch-up":
		return min(max(full-(n-full)/2&^1, 0), full)
	}
	return 0
}

// sourceTime returns the watermark strategy of the source. If payments lead, it follows only the orders, and keeps the
// subtasks together, so that the lead alone decides the size of the state.
func sourceTime(job string) watermark.Strategy[order] {
	if !paymentsLead(job) {
		return ownTime()
	}
	ofOrders := func(o order, _ int64) int64 {
		if o.Payment {
			return 0
		}
		return o.TS
	}
	return watermark.Bounded[order](disorder, nil).WithTimestamps(ofOrders).Align("source", drift)
}

// With a drift of a minute, the state of catch-up would still be 260 MB after its lead has ended, and exceed the default budget.
const drift = 20 * time.Second

const disorder = 100 * time.Millisecond

func ownTime() watermark.Strategy[order] {
	return watermark.Bounded[order](disorder, nil).WithTimestamps(func(o order, _ int64) int64 { return o.TS })
}

type order struct {
	ID, Customer, Note string
	TS, Amount         int64
	Payment            bool
}

// mix is the finalizer of SplitMix64.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// index keeps every record of a customer in a map, by id.
type index struct{ byID state.Map[string, order] }

func (x *index) Process(ctx *stream.Ctx[string, int64], o order) error {
	_, found, err := x.byID.Get(o.ID)
	if err != nil {
		return err
	}
	if found {
		ctx.Emit(1)
	}
	return x.byID.Put(o.ID, o)
}

// balance keeps the sum of a customer's amounts, and emits 1 whenever that reaches a multiple of balanceStep.
type balance struct{ sum state.Value[int64] }

// balanceStep exceeds every amount, so the number of results does not depend on the order of arrival.
const balanceStep = 4096

func (b *balance) Process(ctx *stream.Ctx[string, int64], o order) error {
	sum, err := b.sum.Get()
	if err != nil {
		return err
	}
	if sum%balanceStep+o.Amount >= balanceStep {
		ctx.Emit(1)
	}
	return b.sum.Set(sum + o.Amount)
}

// operator applies one of jobs to s.
func operator(job string, s stream.Stream[order]) stream.Stream[int64] {
	id := func(o order) string { return o.ID }
	customer := func(o order) string { return o.Customer }
	size := func(_ string, _ window.Span, all []order, emit func(int64)) error { emit(int64(len(all))); return nil }
	switch job {
	case "join", "ahead", "catch-up":
		orders := stream.KeyBy(stream.Filter(s, func(o order) bool { return !o.Payment }), id)
		payments := stream.Filter(s, func(o order) bool { return o.Payment })
		if paymentsLead(job) {
			payments = stream.AssignEventTime(payments, "payment-time", ownTime())
		}
		return stream.IntervalJoin(stream.Connect(orders, stream.KeyBy(payments, id)), "op", 0, time.Minute, func(_, _ order) int64 { return 1 })
	case "sessions":
		return stream.Apply(stream.KeyBy(s, customer), "op", window.Session(20*time.Second), size)
	case "buffer":
		return stream.Apply(stream.KeyBy(s, customer), "op", window.Tumbling(5*time.Minute), size)
	case "totals":
		return stream.Aggregate(stream.KeyBy(s, customer), "op", window.Tumbling(time.Minute),
			agg.Sum(func(o order) int64 { return o.Amount }), func(_ string, _ window.Span, sum int64) int64 { return sum })
	case "generator":
		// The filter passes no record, because the sum of all results would be a cost that the other jobs do not have.
		none := stream.Filter(s, func(o order) bool { return o.Amount < 0 })
		return stream.Map(none, func(o order) int64 { return o.Amount })
	case "totals-context":
		return totalsWithContext(stream.KeyBy(s, customer))
	case "reduce": // The accumulator is a whole order: the latest, with the sum of all amounts.
		latest := func(a, b order) order {
			sum := a.Amount + b.Amount
			if b.TS > a.TS {
				a = b
			}
			a.Amount = sum
			return a
		}
		return stream.Aggregate(stream.KeyBy(s, customer), "op", window.Tumbling(time.Minute),
			agg.Reduce(latest), func(_ string, _ window.Span, o order) int64 { return o.Amount + o.TS })
	case "pattern":
		p := pattern.Begin("small", func(o order) bool { return o.Amount < 256 }).Times(3).Consecutive().
			Next("large", func(o order) bool { return o.Amount >= 512 }).Within(time.Minute)
		return stream.Match(stream.KeyBy(s, customer), "op", p, func(string, pattern.Match[order]) int64 { return 1 })
	case "balances":
		return stream.Process(stream.KeyBy(s, customer), "op", func(r *state.Registry) *balance {
			return &balance{state.ValueIn[int64](r, "sum")}
		})
	case "index":
		return stream.Process(stream.KeyBy(s, customer), "op", func(r *state.Registry) *index {
			return &index{state.MapIn[string, order](r, "orders")}
		})
	}
	panic("unknown job " + job)
}

// recordsPerMilli is the number of records in a millisecond of event time, for all source subtasks together. A window of
// a minute thus has 600,000 records at every parallelism.
const recordsPerMilli = 10

// paymentDelayMillis is the event time from an order to its payment.
const paymentDelayMillis = 10_000

// generator returns the function that makes record i. Each source subtask reads share records.
func generator(o options, share int64) func(i int64) order {
	job, customers, subtasks := o.job, o.keys, o.parallelism
	fullLead := o.lead.Milliseconds() * recordsPerMilli / subtasks &^ 1
	delay := paymentDelayMillis*recordsPerMilli/subtasks | 1 // A payment has an odd number, and its order an even one.
	var text strings.Builder
	for i := range uint64(1 << 20) {
		text.WriteByte('a' + byte(mix(i)%26))
	}
	notes := text.String()
	return func(i int64) order {
		h, number, place, payment := mix(^uint64(i)), i, i%share, i&1 == 1
		if payment {
			lead := leadOf(job, fullLead, place)
			number, place = number+lead-delay, place+lead
		}
		at := h >> 20 % (1<<20 - 100)
		return order{
			ID:       "order-" + strconv.FormatUint(mix(uint64(number)), 16),
			Customer: "customer-" + strconv.FormatUint(mix(uint64(i))%customers, 10),
			Note:     strings.Clone(notes[at : at+100]),
			TS:       place * subtasks / recordsPerMilli, Amount: int64(h & 1023), Payment: payment,
		}
	}
}
