package stream_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

type Purchase struct{ Customer, Item string }

func (o Purchase) CustomerName() string { return o.Customer }

type Price struct {
	Item  string
	Cents int64
}

type pricing struct {
	prices  state.Broadcast[string, int64]
	waiting state.List[Purchase]
	owed    state.Value[int64]
}

func newPricing(r *state.Registry) *pricing {
	return &pricing{
		prices:  state.BroadcastIn[string, int64](r, "prices"),
		waiting: state.ListIn[Purchase](r, "waiting"),
		owed:    state.ValueIn[int64](r, "owed"),
	}
}

// Process bills an order. The current key is the customer.
func (p *pricing) Process(ctx *stream.Ctx[string, int64], o Purchase) error {
	cents, known, err := p.prices.Get(o.Item)
	if err != nil {
		return err
	}
	if !known {
		return p.waiting.Add(o) // The order arrived before its price.
	}
	owed, err := p.owed.Get()
	if err != nil {
		return err
	}
	ctx.Emit(owed + cents)
	return p.owed.Set(owed + cents)
}

// ProcessBroadcast stores a price and retries the waiting orders.
func (p *pricing) ProcessBroadcast(ctx *stream.Ctx[string, int64], v Price) error {
	known, err := p.prices.Contains(v.Item)
	if err != nil {
		return err
	}
	if err := p.prices.Put(v.Item, v.Cents); err != nil || known {
		return err
	}
	return ctx.EachKey(func(string) error {
		orders, err := p.waiting.Get()
		if err != nil {
			return err
		}
		if err := p.waiting.Clear(); err != nil {
			return err
		}
		for _, o := range orders {
			if err := p.Process(ctx, o); err != nil {
				return err
			}
		}
		return nil
	})
}

func owed(orders stream.Stream[Purchase], prices stream.Stream[Price]) stream.Stream[int64] {
	both := stream.Connect(stream.KeyBy(orders, Purchase.CustomerName), stream.Broadcast(prices))
	return stream.KeyedBroadcastProcess(both, "pricing", newPricing)
}

// This job bills orders at the prices of a second stream.
func ExampleKeyedBroadcastProcess() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		orders := stream.FromSlice(job, "orders", []Purchase{{"ann", "tea"}, {"ann", "tea"}})
		stream.Print(owed(orders, stream.FromSlice(job, "prices", []Price{{"tea", 100}})), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> 100
	// 0> 200
}
