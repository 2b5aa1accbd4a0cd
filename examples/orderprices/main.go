// Command orderprices uses broadcast state to join orders with prices. Every subtask holds all
// prices, and orders are partitioned by customer. An order whose item has no price yet waits in
// keyed state until the price arrives.
//
//	go run ./examples/orderprices run --checkpoint-dir /tmp/orderprices
package main

import (
	"flag"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/internal/sample"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// options holds the job's flags.
type options struct {
	orders int
	rate   float64
}

func (o *options) define(f *flag.FlagSet) {
	f.IntVar(&o.orders, "orders", 8, "number of orders")
	f.Float64Var(&o.rate, "rate", 0, "orders per second; 0 means unlimited")
}

// pricing keeps all prices in broadcast state and each customer's waiting orders in keyed state.
type pricing struct {
	prices  state.Broadcast[string, int64]
	waiting state.List[order]
}

func newPricing(r *state.Registry) *pricing {
	return &pricing{
		prices:  state.BroadcastIn[string, int64](r, "prices"),
		waiting: state.ListIn[order](r, "waiting"),
	}
}

// Process bills an order, or stores the order if its price is unknown. Broadcast state is read-only
// here.
func (p *pricing) Process(ctx *stream.Ctx[string, bill], o order) error {
	cents, known, err := p.prices.Get(o.Item)
	if err != nil {
		return err
	}
	if !known {
		return p.waiting.Add(o)
	}
	ctx.Emit(bill{o, cents})
	return nil
}

// ProcessBroadcast stores a price and bills the orders of this subtask's customers that were
// waiting for it. It runs in every subtask for every price, so all subtasks hold the same prices.
func (p *pricing) ProcessBroadcast(ctx *stream.Ctx[string, bill], v price) error {
	if err := p.prices.Put(v.Item, v.Cents); err != nil {
		return err
	}
	return ctx.EachKey(func(string) error {
		orders, err := p.waiting.Get()
		if err != nil {
			return err
		}
		var rest []order
		for _, o := range orders {
			if o.Item == v.Item {
				ctx.Emit(bill{o, v.Cents})
			} else {
				rest = append(rest, o)
			}
		}
		return p.waiting.Update(rest)
	})
}

func (o *options) build(job *stream.Job) stream.Stream[bill] {
	job.Parallelism(2)
	job.Checkpoints(checkpoint.Options{Interval: 500 * time.Millisecond})
	ordered := stream.From(job, "orders", sample.Source(o.orders, o.rate, newOrder))
	priced := stream.From(job, "prices", sample.Source(len(items), 0, newPrice))
	connected := stream.Connect(stream.KeyBy(ordered, order.customer), stream.Broadcast(priced))
	return stream.KeyedBroadcastProcess(connected, "pricing", newPricing)
}

func main() {
	var o options
	runner.Main("orderprices", func(job *stream.Job) {
		sample.Require(o.orders >= 0, "--orders must be 0 or more")
		stream.Print(o.build(job), "bill")
	}, runner.Flags(o.define))
}
