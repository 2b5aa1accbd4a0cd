// Command revenue follows the tables customers and orders, directly in PostgreSQL or through Debezium,
// and serves the revenue of each region from the job's state.
//
//	go run ./examples/revenue run --listen localhost:8080 --postgres postgres://localhost/shop
//	go run ./examples/revenue run --listen localhost:8080 -Dkafka.bootstrap.servers=localhost:9092
//	curl localhost:8080/revenue/north
//
// The answer is {"orders":2,"cents":750,"largest":500}. The status is 404 for a region without orders,
// and 503 while the job loads or restores its tables.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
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
	j.Checkpoints(checkpoint.Options{Incremental: true}) // Few rows change between two checkpoints.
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

func handler(view *table.View[string, revenue]) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /revenue/{region}", func(w http.ResponseWriter, r *http.Request) {
		switch result, found, err := view.Get(r.Context(), r.PathValue("region")); {
		case err != nil: // The table is not ready, or too many reads are waiting.
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !found:
			http.Error(w, "the region has no orders", http.StatusNotFound)
		default:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(result) // The client may have gone.
		}
	})
	return mux
}

func main() {
	var url string
	view := table.NewView[string, revenue]()
	server := &http.Server{Handler: handler(view), ReadHeaderTimeout: 10 * time.Second}
	runner.Main("revenue", func(j *stream.Job) {
		build(j, url, view)
		if slices.Contains(os.Args, "run") { // The commands graph and check also build the job.
			go func() {
				fmt.Fprintln(os.Stderr, "revenue: --listen:", server.ListenAndServe())
				os.Exit(1)
			}()
		}
	}, runner.Flags(func(f *flag.FlagSet) {
		f.StringVar(&server.Addr, "listen", "localhost:8080", "`address` at which to serve /revenue/REGION")
		f.StringVar(&url, "postgres", "", "read the tables from the database at this `URL` instead of Kafka")
	}))
}
