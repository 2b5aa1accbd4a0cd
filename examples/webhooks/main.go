// Command webhooks replaces a hand-written Kafka consumer. It posts each event to its customer's server, in the order
// of that customer. While a server is down, its events wait in state and hold up no other customer.
//
//	go run ./examples/webhooks demo
//
// The command demo needs only Go: it starts a broker and the customers' servers, runs the job, kills it and runs it
// again; see demo.go. The command run is the job alone:
//
//	go run ./examples/webhooks run --url http://localhost:8080 --checkpoint-dir /tmp/webhooks
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// event is the value of a record.
type event struct {
	ID string `json:"id"`
}

// message is an event with its headers. Its key is the customer.
type message = kafka.Message[string, event]

const (
	group = "webhooks"
	// retryFor is the time after which an event becomes a dead letter. It outlasts an outage of a weekend.
	retryFor = 72 * time.Hour
	// maxWaiting bounds the state of a subtask: a million events of 200 bytes take about 200 MB.
	maxWaiting = 1_000_000
)

var failed = stream.NewTag[stream.AsyncFailure[message]]("failed")

func build(job *stream.Job, servers client) {
	job.Checkpoints(checkpoint.Options{Interval: time.Second})
	keys, values := codec.String(), codec.JSON[event]()

	// The first run continues where the group's consumers have stopped. Later runs resume from a checkpoint.
	source := kafka.MessageSource("events", keys, values,
		kafka.Group(group), kafka.StartAt(kafka.Committed(group, kafka.Earliest())), kafka.SkipTombstones())
	byCustomer := stream.KeyBy(stream.From(job, "events", source), func(m message) string { return m.Key })

	delivered := stream.KeyedAsyncMap(byCustomer, "deliver", servers.deliver,
		stream.AsyncLimit(inFlight),
		stream.AsyncTimeout(5*time.Second),
		stream.AsyncRetry{MaxDelay: time.Minute, If: func(err error) bool { return !errors.Is(err, errRefused) }},
		stream.AsyncRetryLater(retryFor, maxWaiting),
		stream.AsyncFailExpired(), // Otherwise a server that hangs permanently would reach maxWaiting.
		stream.AsyncFailuresTo(failed))
	dead := stream.Map(stream.SideOutput(delivered, failed), deadLetter)

	stream.To(delivered, "delivered", kafka.MessageSink("delivered", keys, values, kafka.ExactlyOnce("webhooks")))
	stream.To(dead, "dead-letters", kafka.MessageSink("dead-letters", keys, values, kafka.ExactlyOnce("webhooks")))
}

// deadLetter returns the message of a failure, with the error in a further header.
func deadLetter(f stream.AsyncFailure[message]) message {
	m := f.Record
	m.Headers = append(slices.Clone(m.Headers), kafka.Header{Key: "error", Value: []byte(f.ErrText)})
	return m
}

func main() {
	if len(os.Args) == 2 && os.Args[1] == "demo" {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		err := runDemo(ctx, os.Stdout)
		stop()
		if err != nil {
			fmt.Fprintln(os.Stderr, "webhooks:", err)
			os.Exit(1)
		}
		return
	}
	var url string
	runner.Main("webhooks", func(job *stream.Job) { build(job, newClient(url)) }, runner.Flags(func(f *flag.FlagSet) {
		f.StringVar(&url, "url", "http://localhost:8080", "post each event to `URL`/hooks/CUSTOMER")
	}))
}
