// Command partitions compares the CPU time in which a job catches up on the same backlog in few and in many
// Kafka partitions:
//
//	go run ./connectors/partitions -servers localhost:9092
//
// The backlog has 5 million JSON records of about 85 bytes, which cover an hour of event time. They are dealt
// round-robin to the partitions, in topics of 100 partitions, and are stored in uncompressed batches of 100 records.
// The first run writes the topics and later runs reuse them, so use a broker that can be discarded afterwards.
//
// The job has the watermark options Idle and Align, each with one minute. It sums 10,000 keys in windows of a minute,
// and takes a checkpoint every 5 s. A measurement lasts from the start of the job until its source has emitted the
// last record, and counts the CPU time of this process but not that of the broker. Each pair measures both numbers of
// partitions, and prints their ratio.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

type flags struct {
	servers, profile string
	few, many        int
	records, batch   int
	pairs            int
	parallelism      int
	span, drift      time.Duration
}

func main() {
	var f flags
	flag.StringVar(&f.servers, "servers", "localhost:9092", "the broker's HOST:PORT")
	flag.StringVar(&f.profile, "cpuprofile", "", "write a CPU profile of the last job to this file")
	flag.IntVar(&f.few, "few", 500, "the smaller number of partitions")
	flag.IntVar(&f.many, "many", 5000, "the larger number of partitions")
	flag.IntVar(&f.records, "n", 5_000_000, "records in the backlog")
	flag.IntVar(&f.batch, "batch", 100, "records in a batch of the producer")
	flag.IntVar(&f.pairs, "pairs", 1, "pairs of measurements; 0 only writes the topics")
	flag.IntVar(&f.parallelism, "p", 2, "parallelism")
	flag.DurationVar(&f.span, "span", time.Hour, "event time that the backlog covers")
	flag.DurationVar(&f.drift, "drift", time.Minute, "the drift that Align allows")
	flag.Parse()
	if err := run(context.Background(), f); err != nil {
		fmt.Fprintln(os.Stderr, "partitions:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, f flags) error {
	if min(f.few, f.many, f.records, f.batch) < 1 {
		return errors.New("-few, -many, -n and -batch must be positive")
	}
	sizes := [2]int{f.few, f.many}
	for _, partitions := range sizes {
		if err := (backlog{f, partitions}).load(ctx); err != nil {
			return err
		}
	}
	for range f.pairs {
		var costs [2]cost
		for i, partitions := range sizes {
			c, err := catchUp(ctx, backlog{f, partitions})
			if err != nil {
				return err
			}
			fmt.Printf("%5d partitions: %5.2f s of CPU time in %5.2f s, peak memory %d MB\n",
				partitions, c.cpu.Seconds(), c.elapsed.Seconds(), c.peak>>20)
			costs[i] = c
		}
		fmt.Printf("ratio of CPU time: %.2f\n", costs[1].cpu.Seconds()/costs[0].cpu.Seconds())
	}
	return nil
}

type cost struct {
	cpu, elapsed time.Duration
	peak         int64
}

// catchUp runs the job until it has read the backlog.
func catchUp(ctx context.Context, b backlog) (cost, error) {
	dir, err := os.MkdirTemp("", "weir-partitions-")
	if err != nil {
		return cost{}, err
	}
	defer os.RemoveAll(dir)
	process.ResetPeakMemory()
	stopProfile, err := process.Profile(b.profile)
	if err != nil {
		return cost{}, err
	}
	defer stopProfile()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	read := make(chan struct{})
	began, cpu := time.Now(), process.CPUTime()
	h, err := runner.Start(ctx, "partitions", func(j *stream.Job) { build(j, b, read) },
		runner.WithParallelism(b.parallelism),
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("execution.checkpointing.interval", "5 s"),
		runner.WithOption("execution.checkpointing.dir", dir))
	if err != nil {
		return cost{}, err
	}
	select {
	case <-read:
	case <-h.Done():
		return cost{}, errors.Join(errors.New("the job has ended before it has read the backlog"), h.Wait())
	}
	c := cost{process.CPUTime() - cpu, time.Since(began), process.PeakMemory()}
	cancel()
	if err := h.Wait(); err != nil && !errors.Is(err, context.Canceled) {
		return cost{}, err
	}
	return c, nil
}

// build defines the job, which closes read after the last record of the backlog.
func build(j *stream.Job, b backlog, read chan<- struct{}) {
	strategy := watermark.Bounded(time.Second, func(v visit) time.Time { return time.UnixMilli(v.TS) }).
		Idle(time.Minute).Align("all", b.drift)
	source := kafka.Source("", codec.JSON[visit](), kafka.Brokers(b.servers), kafka.Topics(b.topics()...),
		kafka.StartAt(kafka.Earliest()))
	var finished atomic.Int64
	visits := stream.Map(stream.From(j, "in", source, strategy), func(v visit) visit {
		if v.Last && finished.Add(1) == int64(min(b.partitions, b.records)) {
			close(read)
		}
		return v
	})
	sums := stream.Aggregate(stream.KeyBy(visits, func(v visit) string { return v.Key }), "sum",
		window.Tumbling(time.Minute), agg.Sum(func(v visit) int64 { return v.Val }),
		func(_ string, _ window.Span, sum int64) int64 { return sum })
	stream.To(sums, "out", funcsink.New(func(context.Context, []int64) error { return nil }))
}
