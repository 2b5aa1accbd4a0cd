package main

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Order is the record of all runs. With a note of 24 bytes, it has about 125 bytes as JSON.
type Order struct {
	ID       int64     `json:"id"`
	Customer string    `json:"customer"`
	Amount   float64   `json:"amount"`
	At       time.Time `json:"at"`
	Note     string    `json:"note"`
}

// orders returns the function that makes record i. The function does not allocate.
func orders(s settings) func(i int64) Order {
	customers := make([]string, 10_000)
	for i := range customers {
		customers[i] = fmt.Sprintf("customer-%05d", i)
	}
	const offsets = 1 << 20
	random, letters := rand.New(rand.NewPCG(1, 2)), make([]byte, offsets+s.noteBytes)
	for i := range letters {
		letters[i] = 'a' + byte(random.IntN(26))
	}
	text, start := string(letters), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return func(i int64) Order {
		note := text[i*7919%offsets:][:s.noteBytes]
		return Order{i, customers[i%10_000], float64(i%100_000) / 100, start.Add(time.Duration(i) * time.Millisecond), note}
	}
}

// runJob times a whole job, from its start to the end of its last commit.
func runJob[C any](ctx context.Context, s settings, dir string, sink connector.Sink[Order, C]) (time.Duration, error) {
	source := datagen.Source(s.records, orders(s))
	begin := time.Now()
	err := runner.Run(ctx, "sinks", func(j *stream.Job) { stream.To(stream.From(j, "orders", source), "out", sink) },
		runner.WithParallelism(s.parallelism),
		runner.WithOption("execution.checkpointing.dir", filepath.Join(dir, "checkpoints")),
		runner.WithOption("execution.checkpointing.interval", fmt.Sprintf("%d ms", s.interval.Milliseconds())),
		runner.WithOption("restart-strategy.type", "none"),
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	return time.Since(begin), err
}

func checkCount(got int64, s settings) error {
	if got != s.records {
		return fmt.Errorf("the destination holds %d of %d records", got, s.records)
	}
	return nil
}
