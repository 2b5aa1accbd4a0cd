// Command jetstream counts the events of each account, from one NATS JetStream stream to another, exactly once.
//
// It reads {"n":7,"account":"a"} from the stream IN, and publishes {"n":7,"account":"a","count":3} to the
// subject out.counts of the stream OUT. Both streams must exist, and OUT must allow atomic publishing.
//
//	go run ./examples/jetstream run --nats nats://127.0.0.1:4222 --checkpoint-dir /tmp/jetstream
package main

import (
	"flag"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

type event struct {
	N       int64  `json:"n"`
	Account string `json:"account"`
}

// counted is an event with the number of its account's events so far.
type counted struct {
	N       int64  `json:"n"`
	Account string `json:"account"`
	Count   int64  `json:"count"`
}

type counter struct{ count state.Value[int64] }

func newCounter(r *state.Registry) *counter { return &counter{state.ValueIn[int64](r, "count")} }

func (c *counter) Process(ctx *stream.Ctx[string, counted], e event) error {
	count, err := c.count.Get()
	if err != nil {
		return err
	}
	ctx.Emit(counted{e.N, e.Account, count + 1})
	return c.count.Set(count + 1)
}

// options holds the job's flags.
type options struct{ url string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.url, "nats", "nats://127.0.0.1:4222", "comma-separated `URLs` of the NATS servers")
}

func (o *options) build(job *stream.Job) {
	job.Checkpoints(checkpoint.Options{Interval: time.Second}) // Output appears after each checkpoint.

	servers := jetstream.URL(o.url)
	events := stream.From(job, "in", jetstream.Source("IN", codec.JSON[event](), servers))
	counts := stream.Process(stream.KeyBy(events, func(e event) string { return e.Account }), "count", newCounter)
	stream.To(counts, "out", jetstream.Sink("OUT", "out.counts", codec.JSON[counted](), servers))
}

func main() {
	var o options
	runner.Main("jetstream", o.build, runner.Flags(o.define))
}
