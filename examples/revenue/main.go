// Command revenue follows the tables customers and orders, directly in PostgreSQL or through Debezium,
// and serves the revenue of each region from the job's state.
//
//	go run ./examples/revenue run --listen localhost:8080 --postgres postgres://localhost/shop
//	go run ./examples/revenue run --listen localhost:8080 -Dkafka.bootstrap.servers=localhost:9092
//	curl localhost:8080/revenue/north
//
// The routes are:
//
//	GET /revenue/REGION  {"orders":2,"cents":750,"largest":500}, or 404 for a region without orders
//	GET /revenue         [{"region":"north","orders":2,"cents":750,"largest":500}], ordered by region
//	GET /changes         server-sent events, one for each state: {"reset":false,"rows":{"north":null}}
//
// With ?sync=1, the first two routes include everything that was committed before the request. Their
// status is 503 while the job loads or restores its tables.
package main

import (
	"context"
	"flag"
	"net/http"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type (
	key struct {
		ID int64 `json:"id"`
	}
	customer struct {
		Region string `json:"region"`
	}
	order struct {
		CustomerID *int64 `json:"customer_id"`
		Cents      int64  `json:"cents"`
	}
	sale struct {
		Region string
		Cents  int64
	}
	revenue struct {
		Orders  int64 `json:"orders"`
		Cents   int64 `json:"cents"`
		Largest int64 `json:"largest"`
	}
)

func (o order) customer() (key, bool) {
	if o.CustomerID == nil {
		return key{}, false
	}
	return key{*o.CustomerID}, true
}

func (s sale) region() string { return s.Region }
func (s sale) cents() int64   { return s.Cents }

// read returns the tables of a database, or those of Kafka if url is empty.
func read(j *stream.Job, url string) (table.Table[key, customer], table.Table[key, order]) {
	if url != "" {
		db := postgres.Open(j, "db", postgres.URL(url))
		return postgres.Table[key, customer](db, "customers"), postgres.Table[key, order](db, "orders")
	}
	keys := codec.JSON[key]()
	customers := table.From(j, "customers", kafka.DebeziumSource("customers", keys, codec.JSON[kafka.Debezium[customer]]()))
	orders := table.From(j, "orders", kafka.DebeziumSource("orders", keys, codec.JSON[kafka.Debezium[order]]()))
	return customers, orders
}

func build(j *stream.Job, url string, view *table.View[string, revenue]) {
	customers, orders := read(j, url)
	sales := table.JoinOn(orders, customers, "sales", order.customer, func(o order, c customer) sale {
		return sale{c.Region, o.Cents}
	})
	regions := table.GroupBy(sales, "regions", sale.region, agg.Fields(
		agg.Into(func(r *revenue) *int64 { return &r.Orders }, agg.Count[sale]()),
		agg.Into(func(r *revenue) *int64 { return &r.Cents }, agg.Sum(sale.cents)),
		agg.Into(func(r *revenue) *int64 { return &r.Largest }, agg.Max(sale.cents)),
	))
	table.Serve(regions, "revenue", view)
}

func main() {
	var address, url string
	view := table.NewView[string, revenue]()
	runner.Main("revenue", func(j *stream.Job) { build(j, url, view) },
		runner.Flags(func(f *flag.FlagSet) {
			f.StringVar(&address, "listen", "localhost:8080", "`address` at which to serve /revenue and /changes")
			f.StringVar(&url, "postgres", "", "read the tables from the database at this `URL` instead of Kafka")
		}),
		runner.WithService(func(ctx context.Context) error {
			server := &http.Server{Addr: address, Handler: handler(view), ReadHeaderTimeout: 10 * time.Second}
			context.AfterFunc(ctx, func() { server.Close() })
			return server.ListenAndServe()
		}))
}
