package main

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

const regions = 100

// event changes an order, or a customer whose region is Ref.
type event struct {
	ID, Ref, Cents    int64
	Customer, Deleted bool
}

type (
	customer struct {
		ID     int64
		Region string
	}
	sale struct {
		Region string
		Cents  int64
	}
	revenue struct{ Orders, Cents, Largest int64 }
)

func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func random(i, salt, n int64) int64 { return int64(mix(uint64(i*8+salt)) % uint64(n)) }

// generate returns event i. Each of the two source subtasks has a share of the events and half of the keys,
// so the result is deterministic. A subtask first inserts its customers and orders. Of its changes, 2 % move
// a customer to another region, 10 % move an order to a random customer, 10 % delete an order, and the rest
// give an order a new amount and its first customer.
func generate(i, orders, share int64) event {
	half, at, customers, kind := i/share, i%share, orders/10, random(i, 0, 100)
	var id int64
	switch {
	case at < customers/2:
		return event{ID: 2*at + half, Ref: random(i, 2, regions), Customer: true}
	case at < (customers+orders)/2:
		id, kind = 2*(at-customers/2)+half, 50
	case kind < 2:
		return event{ID: 2*random(i, 1, customers/2) + half, Ref: random(i, 2, regions), Customer: true}
	default:
		id = 2*random(i, 1, orders/2) + half
	}
	e := event{ID: id, Ref: random(id, 3, customers), Cents: random(i, 4, 100000), Deleted: kind >= 90}
	if kind < 12 {
		e.Ref = random(i, 2, customers)
	}
	return e
}

func regionNames() (names []string) {
	for i := range regions {
		names = append(names, fmt.Sprint("region-", i))
	}
	return names
}

// query is that of examples/revenue.
func query(events stream.Stream[event]) table.Table[string, revenue] {
	names := regionNames()
	moves := stream.Map(stream.Filter(events, func(e event) bool { return e.Customer }), func(e event) customer { return customer{e.ID, names[e.Ref]} })
	customers := table.Latest(stream.KeyBy(moves, func(c customer) int64 { return c.ID }), "customers")
	orders := table.Latest(stream.KeyBy(stream.Filter(events, func(e event) bool { return !e.Customer }), func(e event) int64 { return e.ID }),
		"orders", stream.DeleteWhen(func(e event) bool { return e.Deleted }))
	sales := table.JoinOn(orders, customers, "sales", func(o event) (int64, bool) { return o.Ref, true },
		func(o event, c customer) sale { return sale{c.Region, o.Cents} })
	cents := func(s sale) int64 { return s.Cents }
	return table.GroupBy(sales, "revenue", func(s sale) string { return s.Region }, agg.Fields(
		agg.Into(func(r *revenue) *int64 { return &r.Orders }, agg.Count[sale]()),
		agg.Into(func(r *revenue) *int64 { return &r.Cents }, agg.Sum(cents)),
		agg.Into(func(r *revenue) *int64 { return &r.Largest }, agg.Max(cents)),
	))
}

func digest(result map[string]revenue) (sum uint64) {
	names := regionNames()
	for name, r := range result {
		d := uint64(slices.Index(names, name))
		for _, v := range []int64{r.Orders, r.Cents, r.Largest} {
			d = mix(d) + uint64(v)
		}
		sum += mix(d)
	}
	return sum
}
