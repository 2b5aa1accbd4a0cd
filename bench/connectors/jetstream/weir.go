package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/stream"
)

func (s *setup) writeWeir(ctx context.Context) error {
	data := make([]byte, s.size)
	return s.runJob(ctx, func(job *stream.Job) {
		values := stream.From(job, "in", datagen.Source(s.messages, func(int64) []byte { return data }))
		stream.To(values, "out", jetstream.Sink(streamName, subject, codec.Bytes(), jetstream.URL(s.url)))
	})
}

func (s *setup) readWeir(ctx context.Context) error {
	var n int64
	err := s.runJob(ctx, func(job *stream.Job) {
		values := stream.From(job, "in", jetstream.Source(streamName, codec.Bytes(), jetstream.URL(s.url), jetstream.Until(jetstream.Latest())))
		stream.To(stream.Map(values, func(v []byte) []byte { n++; return v }), "out", connector.Discard[[]byte]())
	})
	if err == nil && n != s.messages {
		err = fmt.Errorf("read %d messages, want %d", n, s.messages)
	}
	return err
}

// runJob runs a job with one subtask and a checkpoint every second, from its start to its last commit.
func (s *setup) runJob(ctx context.Context, build func(*stream.Job)) error {
	job := stream.NewJob("bench")
	build(job)
	graph, err := job.Build()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(s.dir, "checkpoints")
	if err != nil {
		return err
	}
	run, err := local.New(graph, local.Options{
		Parallelism: 1, Checkpoint: checkpoint.Options{Interval: time.Second, Dir: dir},
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return err
	}
	return run.Run(ctx)
}
