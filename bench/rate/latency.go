package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bench/internal/delay"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/stream"
)

// warmUp is the part of the records, in time, that is excluded from the latencies.
const warmUp = 3 * time.Second

type latencyResult struct {
	Job      string `json:"job"`
	Delivery string `json:"delivery"`
	Rate     int64  `json:"rate"`
	delay.Summary
	// Warnings counts the warnings during the run. Any warning makes the figures unreliable.
	Warnings int64 `json:"warnings,omitempty"`
}

// latency measures the job copy or window of bench/runtime/live, but within this process and with the flags of rate.
func latency(ctx context.Context, f flags) error {
	duration := time.Duration(float64(f.records) / float64(f.kafka.rate) * float64(time.Second))
	if duration <= warmUp {
		return fmt.Errorf("the records last %v, and the first %v are warm-up: increase -records", duration, warmUp)
	}
	profiled, err := process.Profile(f.cpuProfile)
	if err != nil {
		return err
	}
	defer profiled()
	ctx, stop := f.monitor.withBrokerTimeout(ctx)
	defer stop(nil)
	job := delay.Job{Name: strings.TrimPrefix(f.job, "kafka-"), Window: f.kafka.window}
	run := delay.Run{
		Job: job, Client: []kgo.Opt{kgo.SeedBrokers(f.kafka.servers), kgo.WithHooks(f.monitor)},
		Rate: f.kafka.rate, Keys: f.keys, Partitions: partitions, RoundRobin: true,
		Interval: f.interval, Warm: warmUp, Span: duration - warmUp,
		Engine: func(ctx context.Context, topic string) error { return runLive(ctx, f, job, topic) },
	}
	summary, err := run.Measure(ctx)
	if err != nil {
		return err
	}
	r := latencyResult{f.job, f.kafka.delivery, f.kafka.rate, summary, f.monitor.warnings.Load()}
	if f.json {
		return json.NewEncoder(os.Stdout).Encode(r)
	}
	fmt.Println(r)
	return nil
}

func (r latencyResult) String() string {
	s := fmt.Sprintf("%s, %s, %d records/s (%.0f written): latency %v", r.Job, r.Delivery, r.Rate, r.Produced, r.Summary)
	if w := warningNote(r.Warnings); w != "" {
		s += "\n  " + w
	}
	return s
}

// runLive runs a job on topic until ctx is canceled.
func runLive(ctx context.Context, f flags, live delay.Job, topic string) error {
	k := newKafkaJob(f, topic, delay.Output(topic))
	j := stream.NewJob("rate-" + f.job)
	j.Parallelism(f.parallelism)
	live.Build(j, topic, k.source, k.sink)
	job, _, cleanup, err := prepare(f, j)
	if err != nil {
		return err
	}
	defer cleanup()
	return job.Run(ctx)
}
