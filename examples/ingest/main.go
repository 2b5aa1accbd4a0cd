// Command ingest is a service that accepts events over HTTP and serves the total of each account. Its only
// storage is the job's checkpoint directory.
//
//	go run ./examples/ingest run --listen localhost:8080 --checkpoint-dir /tmp/ingest
//	curl localhost:8080/events -d '{"id":"e1","account":"ann","cents":250}'
//	curl localhost:8080/totals/ann
//
// The routes are:
//
//	POST /events         204 once the event is safe, or 400 for a bad body
//	GET /totals/ACCOUNT  {"cents":250}, which includes every event that was answered with 204
//
// Their status is 503 while the job is not ready. Post such an event again: an id counts once within 30 days.
package main

import (
	"context"
	"flag"
	"net/http"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type event struct {
	ID, Account string
	Cents       int64
}

type service struct {
	events *funcsource.Source[event]
	totals *table.View[string, int64]
}

func newService() service { return service{funcsource.New[event](), table.NewView[string, int64]()} }

func (s service) build(j *stream.Job) {
	// Senders request their own checkpoints, and few keys change between two of them.
	j.Checkpoints(checkpoint.Options{Interval: time.Minute})
	byID := func(e event) string { return e.ID }
	byAccount := func(e event) string { return e.Account }

	events := stream.From(j, "events", s.events)
	distinct := stream.Dedupe(stream.KeyBy(events, byID), "ids", 30*24*time.Hour)
	sums := stream.Reduce(stream.KeyBy(distinct, byAccount), "sums", func(sum, e event) event {
		return event{Account: e.Account, Cents: sum.Cents + e.Cents}
	})
	latest := table.Latest(stream.KeyBy(sums, byAccount), "latest")
	table.Serve(table.Map(latest, func(_ string, sum event) int64 { return sum.Cents }), "totals", s.totals)
}

// serve answers requests until ctx ends, and then lets the last answers reach their clients.
func (s service) serve(ctx context.Context, address string) error {
	server := &http.Server{Addr: address, Handler: s.handler(), ReadTimeout: 30 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	return server.Shutdown(grace)
}

func main() {
	var address string
	s := newService()
	runner.Main("ingest", s.build,
		runner.Flags(func(f *flag.FlagSet) {
			f.StringVar(&address, "listen", "localhost:8080", "`address` at which to serve /events and /totals")
		}),
		runner.WithService(func(ctx context.Context) error { return s.serve(ctx, address) }))
}
