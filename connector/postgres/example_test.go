package postgres_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// CREATE TABLE orders (id bigint PRIMARY KEY, customer_name text NOT NULL, note text)
type Order struct {
	ID           int64
	CustomerName string
	Comment      *string `db:"note"`
}

// This job inserts each order exactly once. It needs a server and a checkpoint directory.
func ExampleSink() {
	runner.Main("orders", func(job *stream.Job) {
		job.Checkpoints(checkpoint.Options{Interval: time.Second})
		orders := stream.FromSlice(job, "orders", []Order{{ID: 1, CustomerName: "ann"}})
		stream.To(orders, "table", postgres.Sink[Order]("orders"))
	})
}

func ExampleTable() {
	type Customer struct{ Region string }
	j := stream.NewJob("regions")
	customers := postgres.Table[int64, Customer](postgres.Open(j, "db"), "customers")
	table.Serve(customers, "regions", table.NewView[int64, Customer]())
	_, err := j.Build()
	fmt.Println(err)
	// Output: <nil>
}
