// Command orderpayments joins each order with the payments that were made for it 0 to 15 minutes
// later, both inclusive:
//
//	go run ./examples/orderpayments run --orders orders.jsonl --payments payments.jsonl
//
// Without these flags it reads sample files.
//
// Both files hold JSON lines that are out of order by at most a minute. An id is a string or a number,
// and the ids 1 and "1" differ.
//
//	{"id":"o1","at":"2026-03-01T12:00:00Z"}
//	{"id":7,"order":"o1","at":"2026-03-01T12:04:00Z"}
//
// The job prints a line for each such payment, and a line with null for each order without one:
//
//	{"order":"o1","payment":7}
package main

import (
	"flag"
	"io"
	"os"
	"time"

	"github.com/weirstream/weir/examples/internal/jsonlines"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// options holds the job's flags.
type options struct{ orders, payments string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.orders, "orders", "examples/orderpayments/testdata/orders.jsonl", "`file` of orders")
	f.StringVar(&o.payments, "payments", "examples/orderpayments/testdata/payments.jsonl", "`file` of payments")
}

// newResult receives nil as the payment of an unpaid order.
func newResult(order event, payment *event) result {
	if payment == nil {
		return result{Order: order.ID}
	}
	return result{order.ID, payment.ID}
}

func (o *options) results(job *stream.Job) stream.Stream[result] {
	allOrders := jsonlines.Read[event](job, "orders", o.orders, time.Minute)
	orders := stream.KeyBy(allOrders, func(order event) string { return keyOf(order.ID) })
	allPayments := jsonlines.Read[event](job, "payments", o.payments, time.Minute)
	payments := stream.KeyBy(allPayments, func(payment event) string { return keyOf(payment.Order) })
	return stream.LeftIntervalJoin(stream.Connect(orders, payments), "paid", 0, 15*time.Minute, newResult)
}

func (o *options) build(job *stream.Job, out io.Writer) { jsonlines.Print(o.results(job), "out", out) }

func main() {
	var o options
	runner.Main("orderpayments", func(job *stream.Job) { o.build(job, os.Stdout) }, runner.Flags(o.define))
}
