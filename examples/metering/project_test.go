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

	"github.com/weirstream/weir/examples/internal/strict"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/runner"
)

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
	run := func(parallelism int, events []usage, want ...string) {
		t.Helper()
		for _, e := range events {
			value, err := json.Marshal(e)
			must(err)
			must(client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: value}).FirstErr())
		}
		job, err := runner.Start(ctx, "metering", o.build, runner.WithLogger(strict.Logger(t)), runner.WithParallelism(parallelism),
			runner.WithOption("kafka.bootstrap.servers", strings.Join(brokers, ",")), runner.WithOption("postgres.url", url),
			runner.WithOption("execution.checkpointing.dir", checkpoints), runner.WithOption("execution.checkpointing.interval", "100ms"))
		must(err)
		running, stop := context.WithCancel(ctx)
		ended := make(chan error)
		go func() {
			err := job.Wait()
			stop()
			ended <- err
		}()
		var got []string
		for len(got) < len(want) && err == nil && backoff.Sleep(running, 20*time.Millisecond) {
			rows, _ := db.Query(ctx, "SELECT concat_ws(' ', customer, to_char(hour, 'HH24'), units) FROM hourly_usage ORDER BY hour, customer")
			got, err = pgx.CollectRows(rows, pgx.RowTo[string])
		}
		job.Cancel()
		jobErr := <-ended
		if !slices.Equal(got, want) {
			t.Fatalf("got %q (error %v), want %q; the job ended with %v", got, err, want, jobErr)
		}
	}
	e1, e4 := usage{"e1", "ann", 3, at(10, 15)}, usage{"e4", "ann", 1, at(11, 30)}
	run(1, []usage{e1, {"e2", "ben", 5, at(10, 20)}, e1, {"e3", "ann", 4, at(10, 59)}, e4}, "ann 10 7", "ben 10 5")
	run(2, []usage{e4, {"e5", "ann", 10, at(11, 40)}, {"e6", "ben", 1, at(12, 30)}}, "ann 10 7", "ben 10 5", "ann 11 11")
}
