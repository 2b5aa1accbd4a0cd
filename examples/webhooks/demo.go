package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// demo holds everything that surrounds the job.
type demo struct {
	out     io.Writer
	servers *servers
	// kafka writes the events and reads the job's output.
	kafka *kgo.Client
	// args are the arguments of the job's process, which are the same for each run.
	args []string
	// sent counts the events, and so is the end offset of their only partition.
	sent int64
}

// runDemo runs the job twice in a child process, and describes what happens on out.
func runDemo(ctx context.Context, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "webhooks-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// With one partition, a consumer loop would not get past the first event of bob.
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events", "delivered", "dead-letters"))
	if err != nil {
		return err
	}
	defer broker.Close()
	address := broker.ListenAddrs()[0]
	d := &demo{out: out, servers: newServers()}
	d.kafka, err = kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("events"),
		kgo.ConsumeTopics("delivered", "dead-letters"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer d.kafka.Close()
	web := httptest.NewServer(d.servers.handler())
	defer web.Close()
	d.args = []string{
		"run", "--url", web.URL, "--checkpoint-dir", dir, "--http", "off", "-Dkafka.bootstrap.servers=" + address,
	}

	fmt.Fprintln(out, "The server of bob is down, and that of cy is gone.")
	if err := d.withJob(ctx, d.duringOutage); err != nil {
		return err
	}
	fmt.Fprintln(out, "The job is killed. The server of bob is repaired, and the job starts again.")
	d.servers.repair()
	return d.withJob(ctx, d.afterRepair)
}

func (d *demo) duringOutage(ctx context.Context) error {
	if err := d.send(ctx, "bob", "ann", "bob", "cy", "ann"); err != nil {
		return err
	}
	if err := d.show(ctx, 3); err != nil {
		return err
	}
	if err := d.awaitGroup(ctx); err != nil {
		return err
	}
	fmt.Fprintln(d.out, "The group has no lag, because a checkpoint holds the events of bob.")
	return nil
}

func (d *demo) afterRepair(ctx context.Context) error {
	if err := d.send(ctx, "bob"); err != nil {
		return err
	}
	if err := d.show(ctx, 3); err != nil {
		return err
	}
	fmt.Fprintf(d.out, "The server of bob has received %v.\n", d.servers.eventsOf("bob"))
	return nil
}

// withJob starts the job, calls step, and then kills the job as kill -9 does.
func (d *demo) withJob(ctx context.Context, step func(context.Context) error) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	ctx, kill := context.WithCancelCause(ctx)
	defer kill(nil)
	var log bytes.Buffer
	job := exec.CommandContext(ctx, program, d.args...)
	job.Stderr = &log
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err := job.Run()
		kill(errors.Join(errors.New("the job has ended"), err))
	}()
	err = step(ctx)
	if err != nil {
		err = errors.Join(err, context.Cause(ctx))
	}
	kill(nil)
	<-ended
	if err != nil {
		return fmt.Errorf("%w\nThe job's log:\n%s", err, &log)
	}
	return nil
}

// send writes one event for each of the customers.
func (d *demo) send(ctx context.Context, customers ...string) error {
	var records []*kgo.Record
	for _, customer := range customers {
		d.sent++
		r := kgo.KeyStringRecord(customer, fmt.Sprintf(`{"id":"e%d"}`, d.sent))
		r.Headers = []kgo.RecordHeader{{Key: "traceparent", Value: fmt.Appendf(nil, "t%d", d.sent)}}
		records = append(records, r)
	}
	return d.kafka.ProduceSync(ctx, records...).FirstErr()
}

// show waits for n further records of the job's output, and prints them by topic.
func (d *demo) show(ctx context.Context, n int) error {
	byTopic := map[string][]*kgo.Record{}
	for n > 0 {
		fetches := d.kafka.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("wait for %d more results: %w", n, err)
		}
		for r := range fetches.RecordsAll() {
			byTopic[r.Topic] = append(byTopic[r.Topic], r)
			n--
		}
	}
	for _, r := range append(byTopic["delivered"], byTopic["dead-letters"]...) {
		fmt.Fprintf(d.out, "  %s: %s %s", r.Topic, r.Key, r.Value)
		for _, h := range r.Headers {
			fmt.Fprintf(d.out, " %s=%q", h.Key, h.Value)
		}
		fmt.Fprintln(d.out)
	}
	return nil
}

// awaitGroup waits until the job has committed the end of the input to its group.
func (d *demo) awaitGroup(ctx context.Context) error {
	for {
		// An error, as for a group that does not exist yet, leaves the offsets empty.
		offsets, err := kadm.NewClient(d.kafka).FetchOffsets(ctx, group)
		if offset, _ := offsets.Lookup("events", 0); offset.At == d.sent {
			return nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("wait for the group's commit: %w", errors.Join(ctx.Err(), err))
		}
	}
}
