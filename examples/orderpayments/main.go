// Command orderpayments joins each order with the payments that were made for it 0 to 15 minutes
// later, both inclusive:
//
//	go run ./examples/orderpayments run --orders orders.jsonl --payments payments.jsonl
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
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// options holds the job's flags.
type options struct{ orders, payments string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.orders, "orders", "examples/orderpayments/testdata/orders.jsonl", "`file` of orders")
	f.StringVar(&o.payments, "payments", "examples/orderpayments/testdata/payments.jsonl", "`file` of payments")
}

// event is an order or a payment. Ids stay JSON text, so that they are printed as they came.
type event struct {
	ID json.RawMessage `json:"id"`
	// Order is set in a payment.
	Order json.RawMessage `json:"order"`
	At    time.Time       `json:"at"`
}

// keyOf returns the key of an id. A string can be written in several ways in JSON, and never equals
// a number.
func keyOf(id json.RawMessage) string {
	var text string
	if json.Unmarshal(id, &text) == nil {
		return `"` + text
	}
	return string(id)
}

// eventCodec decodes a line and checks it. The source adds the file and the position to an error.
type eventCodec struct{ codec.Codec[event] }

func (d eventCodec) Decode(line []byte) (event, error) {
	e, err := d.Codec.Decode(line)
	switch {
	case err != nil:
		return e, err
	case e.At.IsZero():
		return e, errors.New(`the record has no "at"`)
	case len(e.ID) == 0 || string(e.ID) == "null": // Such an id would be printed as null.
		return e, errors.New(`the record has no "id"`)
	}
	return e, nil
}

// result is a line of the output. Payment is nil for an unpaid order.
type result struct {
	Order   json.RawMessage `json:"order"`
	Payment json.RawMessage `json:"payment"`
}

func newResult(order event, payment *event) result {
	if payment == nil {
		return result{Order: order.ID}
	}
	return result{order.ID, payment.ID}
}

// read reads a file in one subtask, which keeps the order of its lines.
func read(job *stream.Job, id, path string) stream.Stream[event] {
	source := file.Source(path, file.LinesOf(eventCodec{codec.JSON[event]()}))
	return stream.FromWith(job, id, source, []stream.Option{stream.Parallelism(1)},
		watermark.Bounded(time.Minute, func(e event) time.Time { return e.At }))
}

func (o *options) results(job *stream.Job) stream.Stream[result] {
	orders := stream.KeyBy(read(job, "orders", o.orders), func(order event) string { return keyOf(order.ID) })
	payments := stream.KeyBy(read(job, "payments", o.payments), func(payment event) string { return keyOf(payment.Order) })
	return stream.LeftIntervalJoin(stream.Connect(orders, payments), "paid", 0, 15*time.Minute, newResult)
}

func (o *options) build(job *stream.Job, out io.Writer) {
	write := func(_ context.Context, results []result) error {
		var lines bytes.Buffer
		enc := json.NewEncoder(&lines)
		enc.SetEscapeHTML(false)
		for _, r := range results {
			if err := enc.Encode(r); err != nil {
				return err
			}
		}
		_, err := lines.WriteTo(out)
		return err
	}
	stream.To(o.results(job), "out", funcsink.New(write, funcsink.Retries(0)), stream.Parallelism(1))
}

func main() {
	var o options
	runner.Main("orderpayments", func(job *stream.Job) { o.build(job, os.Stdout) }, runner.Flags(o.define))
}
