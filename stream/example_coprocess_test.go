package stream_test

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

type Order struct{ ID, Item string }

type Payment struct {
	OrderID string
	Cents   int64
}

type Receipt struct {
	Item  string
	Cents int64
}

func (o Order) Key() string   { return o.ID }
func (p Payment) Key() string { return p.OrderID }

// matcher stores the record that arrives first until its counterpart arrives.
type matcher struct {
	item  state.Value[string]
	cents state.Value[int64]
}

func newMatcher(r *state.Registry) *matcher {
	return &matcher{state.ValueIn[string](r, "item"), state.ValueIn[int64](r, "cents")}
}

func (m *matcher) ProcessFirst(ctx *stream.Ctx[string, Receipt], o Order) error {
	cents, paid, err := m.cents.Lookup()
	if err != nil {
		return err
	}
	if !paid {
		return m.item.Set(o.Item)
	}
	ctx.Emit(Receipt{o.Item, cents})
	return m.cents.Clear()
}

func (m *matcher) ProcessSecond(ctx *stream.Ctx[string, Receipt], p Payment) error {
	item, ordered, err := m.item.Lookup()
	if err != nil {
		return err
	}
	if !ordered {
		return m.cents.Set(p.Cents)
	}
	ctx.Emit(Receipt{item, p.Cents})
	return m.item.Clear()
}

func receipts(orders stream.Stream[Order], payments stream.Stream[Payment]) stream.Stream[Receipt] {
	both := stream.Connect(stream.KeyBy(orders, Order.Key), stream.KeyBy(payments, Payment.Key))
	return stream.CoProcess(both, "match", newMatcher)
}

// This job matches each order with its payment, whichever arrives first.
func ExampleCoProcess() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		orders := stream.FromSlice(job, "orders", []Order{{"a", "tea"}, {"b", "cake"}})
		stream.Print(receipts(orders, stream.FromSlice(job, "payments", []Payment{{"a", 100}})), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> {tea 100}
}
