package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/runner"
)

func TestPoisonRecord(t *testing.T) {
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	testPoison(t, kafkatest.Start(t).Addr(), logger)
}

// testPoison checks that the output contains every record covered by a completed checkpoint exactly
// once, and no later record.
func testPoison(t *testing.T, servers string, logger *slog.Logger) {
	name := fmt.Sprintf("poison-%d", time.Now().UnixNano())
	o := options{servers: servers, input: name + "-in", output: name + "-out", restartDelay: time.Millisecond}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client := open(t, servers)
	if _, err := kadm.NewClient(client).CreateTopics(ctx, 1, 1, nil, o.input, o.output); err != nil {
		t.Fatal(err)
	}

	job, err := runner.Start(ctx, "kafkaexactlyonce", o.build, runner.WithLogger(logger), runner.WithOption("execution.checkpointing.dir", t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}

	var want []string
	for i := range 10 {
		produce(ctx, t, client, o.input, fmt.Sprintf("record %d", i))
		want = append(want, fmt.Sprintf("Processed: record %d", i))
	}
	// A visible record is committed, and therefore covered by a completed checkpoint.
	if got := read(ctx, t, servers, o.output, len(want)); !slices.Equal(got, want) {
		t.Fatalf("before the poison: got %q", got)
	}
	produce(ctx, t, client, o.input, "the error_trigger")
	produce(ctx, t, client, o.input, "after the poison")

	err = job.Wait()
	if err == nil || !strings.Contains(err.Error(), "poison record") || !strings.Contains(err.Error(), `"process"`) {
		t.Fatalf("the job ended with %v; want the error of operator process", err)
	}
	if restarts := job.Status().Restarts; restarts != 3 {
		t.Errorf("%d restarts, want 3", restarts)
	}
	produce(ctx, t, client, o.output, "end") // marks the end of the output
	if got := read(ctx, t, servers, o.output, len(want)+1); !slices.Equal(got, append(want, "end")) {
		t.Errorf("after the failure: got %q", got)
	}
}

func open(t *testing.T, servers string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(servers))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func produce(ctx context.Context, t *testing.T, c *kgo.Client, topic, value string) {
	t.Helper()
	if err := c.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// read returns the first n committed records of a topic.
func read(ctx context.Context, t *testing.T, servers, topic string, n int) []string {
	t.Helper()
	c := open(t, servers, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	var got []string
	for len(got) < n {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %q: %v", got, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	return got
}
