package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bench/internal/delay"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// runChild runs Weir or the loop until ctx is canceled.
func runChild(ctx context.Context, s settings) error {
	stopProfile, err := process.Profile(s.cpuProfile)
	if err != nil {
		return err
	}
	defer stopProfile()
	engine := runWeir
	if s.engine == "loop" {
		engine = runLoop
	}
	err = engine(ctx, s)
	if ctx.Err() == nil {
		return err
	}
	return nil
}

func runWeir(ctx context.Context, s settings) error {
	options := []runner.Option{
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("state.backend.lsm.memory", "256mb"),
		runner.WithOption("state.backend.lsm.dir", filepath.Join(s.dir, "lsm")),
	}
	sink := []kafka.SinkOption{kafka.Brokers(s.servers)}
	if s.exact {
		sink = append(sink, kafka.ExactlyOnce(s.topic))
	}
	for option := range strings.FieldsFuncSeq(s.options, func(r rune) bool { return r == ',' }) {
		key, value, _ := strings.Cut(option, "=")
		if key != "linger" {
			options = append(options, runner.WithOption(key, value))
			continue
		}
		linger, err := time.ParseDuration(value + "ms")
		if err != nil {
			return fmt.Errorf("invalid linger %q: want a number of milliseconds", value)
		}
		sink = append(sink, kafka.Client(kgo.ProducerLinger(linger)))
	}
	return runner.Run(ctx, "live", func(j *stream.Job) {
		j.Parallelism(s.parallelism)
		j.StateBackend(stream.StateBackend(s.backend))
		j.Checkpoints(checkpoint.Options{Dir: filepath.Join(s.dir, "checkpoints"), Interval: s.interval})
		s.delayJob().Build(j, s.topic, []kafka.SourceOption{kafka.Brokers(s.servers)}, sink)
	}, options...)
}

// runLoop is the limit for any engine: the job copy with a bare client, without linger or checkpoints.
func runLoop(ctx context.Context, s settings) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.servers), kgo.ConsumeTopics(s.topic),
		kgo.DefaultProduceTopic(delay.Output(s.topic)), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(200*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			var e delay.Event
			if err := json.Unmarshal(r.Value, &e); err != nil {
				return err
			}
			value, err := json.Marshal(delay.Event{Key: e.Key, Due: e.Due})
			if err != nil {
				return err
			}
			// The parent counts the results, and so notices a failed write.
			client.Produce(ctx, &kgo.Record{Key: r.Key, Value: value}, nil)
		}
	}
}
