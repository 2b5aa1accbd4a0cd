// Command metering bills usage. It reads events and plans from Kafka, and writes meters, invoice lines and alerts to
// PostgreSQL. docs/jobs/billing.md explains it step by step.
//
//	export WEIR_POSTGRES_URL=postgres://me:password@localhost/billing
//	psql "$WEIR_POSTGRES_URL" -f examples/metering/schema.sql
//	go run ./examples/metering run -Dkafka.bootstrap.servers=localhost:9092 --checkpoint-dir /tmp/metering
//	curl localhost:8080/balances/ann
//
// These are a message of the topic plans, and two of the topic usage:
//
//	{"customer":"ann","zone":"Europe/Paris","billingDay":15,"price":2500,"prepaid":10000000}
//	{"id":"e1","customer":"ann","user":"u1","units":3,"time":"2026-01-05T10:15:00Z"}
//	{"id":"e2","customer":"ann","erase":true}
package main

import (
	"context"
	"encoding/json"
	"flag"
	"net/http"
	"time"
	_ "time/tzdata" // The periods must not depend on whether the machine has time zones.

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// options holds the job's flags.
type options struct{ usage, plans, listen string }

func (o *options) define(f *flag.FlagSet) {
	f.StringVar(&o.usage, "usage", "usage", "`topic` of the events")
	f.StringVar(&o.plans, "plans", "plans", "`topic` of the plans")
	f.StringVar(&o.listen, "listen", "localhost:8080", "`address` at which to serve /balances")
}

func (o *options) build(job *stream.Job) {
	job.Checkpoints(checkpoint.Options{Interval: time.Second})
	earliest := kafka.StartAt(kafka.Earliest())
	events := stream.From(job, "usage", kafka.SourceFunc(o.usage, decodeUsage, earliest),
		watermark.Bounded(time.Minute, usage.time).FollowWallClock(time.Minute))
	plans := stream.From(job, "plans", kafka.Source(o.plans, codec.JSON[plan](), earliest),
		watermark.Bounded[plan](time.Minute, nil).Idle(10*time.Second))

	priced, rest := price(events, stream.TryMap(plans, checkPlan, stream.ID("check-plans")))
	stream.To(meters(priced, "hours", window.Tumbling(time.Hour)), "hourly-meters", postgres.UpsertSink[meter]("hourly_meters"))
	stream.To(meters(priced, "periods", window.By(billingPeriod)), "period-meters", postgres.UpsertSink[meter]("period_meters"))
	stream.To(invoices(priced), "invoice-lines", postgres.Sink[line]("invoice_lines"))
	stream.To(alerts(priced), "alerts", postgres.Sink[balance]("alerts"))
	stream.To(rest, "unbilled", postgres.Sink[unbilled]("unbilled"))
}

var usageJSON = codec.JSON[usage]()

// decodeUsage trusts the clock of a client only as far as the timestamp of the broker allows.
func decodeUsage(r *kafka.Record, emit func(usage, int64)) error {
	u, err := usageJSON.Decode(r.Value)
	if err != nil {
		return err
	}
	u.TooOld = !u.Erase && r.Timestamp.Sub(u.Time) > maxAge
	if u.Erase || u.TooOld || u.Time.After(r.Timestamp) {
		u.Time = r.Timestamp
	}
	emit(u, r.Millis())
	return nil
}

// serve answers with the current balance of a customer.
func (o *options) serve(ctx context.Context) error {
	routes := http.NewServeMux()
	routes.HandleFunc("GET /balances/{customer}", func(w http.ResponseWriter, r *http.Request) {
		b, found, err := runner.Value[balance](r.Context(), runner.HandleOf(ctx), "balances", "accumulator", r.PathValue("customer"))
		switch {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !found:
			http.NotFound(w, r)
		default:
			b.Customer = r.PathValue("customer")
			_ = json.NewEncoder(w).Encode(b) // An error means that the client has gone.
		}
	})
	server := &http.Server{Addr: o.listen, Handler: routes, ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { server.Close() })
	return server.ListenAndServe()
}

func main() {
	var o options
	runner.Main("metering", o.build, runner.Flags(o.define), runner.WithService(o.serve))
}
