//go:build long

package main

import (
	"encoding/json"
	"time"
	_ "time/tzdata" // The machine may lack the zone.

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/tests/upgrade/shapes"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// order is a row whose nil 95935b5f stores as empty.
type order struct {
	Cents  int64
	Refund json.RawMessage
}

// product is a row whose Cost the releases up to d5441e0d do not store.
type product struct {
	Stock map[int32]int64
	Cost  int64 `json:"-" db:"cost"`
}

// subscription is a row with a time zone, of which the releases up to d5441e0d store only the offset.
type subscription struct{ Start time.Time }

// amount is a row of the destinations.
type amount struct{ ID, Amount int64 }

// ordersJob derives tables from tables of PostgreSQL.
func ordersJob(j *stream.Job, _ settings) {
	db := postgres.Open(j, "db")
	publishUnrefunded(postgres.Table[int64, order](db, "orders"))
	publishStock(postgres.Table[int64, product](db, "products"))
}

// tablesJob derives tables from streams, whose rows the job cannot read again. Only the rows of the table nested
// are ever replaced, because the releases have not stored the other rows whole.
func tablesJob(j *stream.Job, s settings) {
	in := numbers(j, s)
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		panic(err)
	}
	publishUnrefunded(latest(in, "orders", func(o order) int64 { return o.Cents }, func(n int64) order {
		if n%10 == 0 {
			return order{n, json.RawMessage(`{"reason":"late"}`)}
		}
		return order{Cents: n}
	}))
	publishStock(latest(in, "products", func(p product) int64 { return p.Stock[7] }, func(n int64) product { return product{map[int32]int64{7: n}, 250} }))

	subscriptions := latest(in, "subscriptions", func(s subscription) int64 { return s.Start.Unix() },
		func(n int64) subscription { return subscription{time.Date(2026, 3, 1, 0, 0, int(n), 0, berlin)} })
	publish(subscriptions, "renewals", func(s subscription) int64 { return s.Start.AddDate(0, 0, 7).Unix() + int64(s.Start.Hour()) })
	publish(subscriptions, "expiries", func(s subscription) int64 { return s.Start.AddDate(0, 1, 0).Unix() }) // Summer time begins.

	nested := latest(in, "nested", func(r shapes.Nested) int64 { return r.N % 160 }, shapes.NewNested)
	publish(nested, "discounts", func(r shapes.Nested) int64 {
		return r.Discount.V + r.Stock[-7] + int64(len(r.Seen)+len(r.Shipping.City))
	})
}

func latest[V any](in stream.Stream[int64], id string, key func(V) int64, row func(int64) V) table.Table[int64, V] {
	return table.Latest(stream.KeyBy(stream.Map(in, row, stream.Parallelism(1)), key), id)
}

func publishUnrefunded(orders table.Table[int64, order]) {
	publish(table.Filter(orders, func(_ int64, o order) bool { return o.Refund == nil }), "unrefunded", func(o order) int64 { return o.Cents })
}

func publishStock(products table.Table[int64, product]) {
	publish(products, "stock", func(p product) int64 { return p.Cost * p.Stock[7] })
}

// publish writes an amount for each row to the destination name, and the sums of three groups to name_sums.
func publish[V any](rows table.Table[int64, V], name string, of func(V) int64) {
	amounts := table.Map(rows, func(id int64, row V) amount { return amount{id, of(row)} })
	table.To(amounts, name, postgres.TableSink[int64, amount](name))
	sums := table.GroupBy(amounts, name+"-sum", func(a amount) int64 { return a.ID % 3 }, agg.Sum(func(a amount) int64 { return a.Amount }))
	table.To(table.Map(sums, func(id, sum int64) amount { return amount{id, sum} }), name+"-sums", postgres.TableSink[int64, amount](name+"_sums"))
}
