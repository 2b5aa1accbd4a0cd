// Command copy measures a job that only copies a topic, exactly once. Most of its time is that of the Kafka sink, and
// of the copy that the sink keeps in the checkpoint storage.
//
// It reads the topic that "events -load" has filled with the same -n, and passes on keys and values as bytes. With
// -storage bucket, the checkpoints are in an imitated object storage. The sum covers the committed output.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/bucket"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type options struct {
	events, parallelism       int
	servers, storage, profile string
	interval, delay           time.Duration
}

func main() {
	var o options
	flag.IntVar(&o.events, "n", 6e6, "number of events, as passed to events -load")
	flag.StringVar(&o.servers, "servers", "127.0.0.1:19392", "HOST:PORT of the broker")
	flag.StringVar(&o.storage, "storage", "disk", "storage of the checkpoints: disk or bucket")
	flag.DurationVar(&o.delay, "delay", 20*time.Millisecond, "with -storage bucket: the delay of each request")
	flag.DurationVar(&o.interval, "interval", 2*time.Second, "checkpoint interval")
	flag.IntVar(&o.parallelism, "p", 2, "parallelism")
	flag.StringVar(&o.profile, "cpuprofile", "", "file for a CPU profile")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "copy:", err)
		os.Exit(1)
	}
}

// run measures the job, checks its output and prints one line.
func run(o options) (err error) {
	if o.events <= 0 {
		return errors.New("-n must be positive")
	}
	if o.storage != "disk" && o.storage != "bucket" {
		return fmt.Errorf("-storage is %q, but must be disk or bucket", o.storage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out, err := createOutput(ctx, o.servers)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.delete(context.WithoutCancel(ctx))) }()
	costs, err := measure(ctx, o, out.topic)
	if err != nil {
		return err
	}
	sum, err := out.sum(ctx, o.events)
	if err != nil {
		return err
	}
	fmt.Printf("copy-%s finished sum=%d %s\n", o.storage, sum, costs)
	return nil
}

// measure runs the job up to its last commit, and describes what it has cost.
func measure(ctx context.Context, o options, topic string) (string, error) {
	stopProfile, err := process.Profile(o.profile)
	if err != nil {
		return "", err
	}
	defer stopProfile()
	dir, err := os.MkdirTemp("", "copy")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	net := &network{delay: o.delay}
	checkpoints := filepath.Join(dir, "checkpoints")
	remote := bucket.New(checkpoints, net)
	if o.storage == "bucket" {
		checkpoints = "remote://bucket/checkpoints"
	}
	build := func(j *stream.Job) {
		j.Parallelism(o.parallelism)
		j.Checkpoints(checkpoint.Options{Dir: checkpoints, Interval: o.interval})
		brokers, raw := kafka.Brokers(o.servers), codec.Bytes()
		source := kafka.MessageSource(fmt.Sprint("events-", o.events), raw, raw, brokers, kafka.StartAt(kafka.Earliest()), kafka.Until(kafka.Latest()))
		stream.To(stream.From(j, "in", source), "out", kafka.MessageSink(topic, raw, raw, brokers, kafka.ExactlyOnce(topic)))
	}
	began := time.Now()
	err = runner.Run(ctx, "copy", build, runner.WithStorage(remote),
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithEnvironment(os.Environ())) // release.sh configures another commit in this way.
	if err = errors.Join(err, ctx.Err()); err != nil {
		return "", err
	}
	cpu := process.CPUTime().Nanoseconds() / int64(o.events)
	rate := float64(o.events) / time.Since(began).Seconds()
	written := fmt.Sprintf("written=%dMB", process.Written()>>20)
	if o.storage == "bucket" {
		written = fmt.Sprintf("written=%dMB requests=%d", net.uploaded.Load()>>20, net.requests.Load())
	}
	return fmt.Sprintf("cpu=%dns rss=%dMB %s rate=%.0f/s", cpu, process.PeakMemory()>>20, written, rate), nil
}
