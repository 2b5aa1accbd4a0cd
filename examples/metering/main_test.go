//go:build long

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/internal/strict"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func at(hour, minute int) time.Time { return time.Date(2026, 1, 5, hour, minute, 0, 0, time.UTC) }

func TestHourlyTotals(t *testing.T) {
	h := streamtest.New(strict.T(t), func(events stream.Stream[usage]) stream.Stream[total] {
		totals, late := hourlyTotals(events)
		// A late event appears as a total with its id.
		return stream.Union(totals, stream.Map(late, func(u usage) total { return total{Customer: "late " + u.ID} }))
	}, streamtest.Timestamps(usage.time))
	first := usage{"e1", "ann", 3, at(10, 15)}
	h.Push(first, usage{"e2", "ann", 4, at(10, 59)}, first, usage{"e3", "ben", 5, at(11, 0)})
	h.Watermark(at(11, 0))
	h.Expect(total{"ann", at(10, 0), 7})

	h.Push(first) // The id is forgotten, and the window is closed.
	h.Expect(total{Customer: "late e1"})
	h.Watermark(at(12, 0))
	h.Expect(total{"ben", at(11, 0), 5})
	if ids := streamtest.Keys[string](h, "seen"); len(ids) > 0 {
		t.Errorf("the ids of %q are still in state", ids)
	}
}

// A window stays open while another subtask is behind, so dedupe must stop the copy by itself.
func TestDedupeStopsCopyOfForgottenID(t *testing.T) {
	h := streamtest.Process(strict.T(t), usage.customer, newDedupe, streamtest.Timestamps(usage.time))
	late, event := streamtest.Side(h, lateTag), usage{"e1", "ann", 3, at(10, 15)}
	h.Push(event)
	h.Watermark(at(11, 0))
	h.Push(event)
	h.Expect(event)
	late.Expect(event)

	h.Rescale(2) // A restore resets the watermark.
	h.Push(event)
	late.Expect(event)
}

// TestRealMetering runs the job twice on one checkpoint directory. It uses the broker in WEIR_KAFKA,
// or else an in-process broker.
func TestRealMetering(t *testing.T) {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	name := "metering_" + strings.ToLower(rand.Text())

	data, err := os.ReadFile(filepath.Join(dir, "url"))
	must(err)
	url := strings.TrimSpace(string(data)) + "&timezone=UTC&search_path=" + name
	db, err := pgx.Connect(ctx, url)
	must(err)
	defer db.Close(ctx)
	schema, err := os.ReadFile("schema.sql")
	must(err)
	_, err = db.Exec(ctx, "CREATE SCHEMA "+name+";"+string(schema))
	must(err)
	defer db.Exec(ctx, "DROP SCHEMA "+name+" CASCADE")

	brokers := strings.Split(os.Getenv("WEIR_KAFKA"), ",")
	if brokers[0] == "" {
		fake, err := kfake.NewCluster(kfake.NumBrokers(1))
		must(err)
		defer fake.Close()
		brokers = fake.ListenAddrs()
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	must(err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, name)
	must(err)

	o, checkpoints := options{topic: name, table: "hourly_usage"}, t.TempDir()
	configured := jobcontext.With(ctx, func(v *jobcontext.Values) {
		v.Kafka, v.Postgres.URL = &jobcontext.Kafka{Brokers: brokers}, func() string { return url }
	})
	run := func(parallelism int, events []usage, want ...string) {
		t.Helper()
		for _, e := range events {
			value, err := json.Marshal(e)
			must(err)
			must(client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: value}).FirstErr())
		}
		job := jobtest.Job(t, local.Options{Logger: strict.Logger(t), Parallelism: parallelism, Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond, Dir: checkpoints}}, o.build)
		running, stop := context.WithCancel(configured)
		ended := make(chan error)
		go func() { err := job.Run(running); stop(); ended <- err }()
		var got []string
		for len(got) < len(want) && err == nil && backoff.Sleep(running, 20*time.Millisecond) {
			rows, _ := db.Query(ctx, "SELECT concat_ws(' ', customer, to_char(hour, 'HH24'), units) FROM hourly_usage ORDER BY hour, customer")
			got, err = pgx.CollectRows(rows, pgx.RowTo[string])
		}
		stop()
		jobErr := <-ended
		if !slices.Equal(got, want) {
			t.Fatalf("got %q (error %v), want %q; the job ended with %v", got, err, want, jobErr)
		}
	}
	e1, e4 := usage{"e1", "ann", 3, at(10, 15)}, usage{"e4", "ann", 1, at(11, 30)}
	run(1, []usage{e1, {"e2", "ben", 5, at(10, 20)}, e1, {"e3", "ann", 4, at(10, 59)}, e4}, "ann 10 7", "ben 10 5")
	run(2, []usage{e4, {"e5", "ann", 10, at(11, 40)}, {"e6", "ben", 1, at(12, 30)}}, "ann 10 7", "ben 10 5", "ann 11 11")
}
