// Command events measures a whole pipeline from Kafka to Kafka, on records of an ordinary size and shape. Run it once
// with -load. With the first argument "job" it is an ordinary Weir program.
//
// The job reads events of a web shop from 48 partitions. An event has about 480 bytes of JSON, with a nested object, a
// map and a list, and is compressed with LZ4. The job removes duplicates within an hour, so its state grows with the
// number of events. It sums per page and minute and per session, and writes the events and both reports to Kafka,
// exactly once. It takes a checkpoint every 10 s, and its rate includes the last commit.
//
// With -ttl 2s, ids expire as fast as they arrive, as in a job that has run for longer than their time to live.
//
// "bench/compare.sh events" alternates it with the same job on Flink, which has a heap of 5 GB. That command fails
// unless the reports of both engines have the same number of rows and the same sum.
//
// With -format protobuf, the events are Protobuf messages, and the reports stay JSON. Weir uses the methods that
// vtprotobuf generates, or protobuf.For with -codec library. Flink uses the classes that protoc generates, with a
// serializer that calls them directly instead of Kryo.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type options struct {
	load, localCopy, scale            bool
	events, parallelism, rounds       int
	servers, backend, memory, profile string
	format, codec                     string
	ttl                               time.Duration
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "job" {
		os.Args = slices.Delete(os.Args, 1, 2)
		runProgram()
		return
	}
	var o options
	flag.BoolVar(&o.load, "load", false, "fill the input topic and exit")
	flag.IntVar(&o.events, "n", 6e6, "number of events")
	flag.StringVar(&o.servers, "servers", "127.0.0.1:19392", "HOST:PORT of the broker")
	flag.StringVar(&o.format, "format", "json", "format of the events: json or protobuf")
	flag.StringVar(&o.codec, "codec", "vtprotobuf", "code that handles Protobuf: vtprotobuf or library")
	flag.StringVar(&o.backend, "backend", "heap", "heap or lsm")
	flag.StringVar(&o.memory, "memory", "256mb", "memory of the lsm backend")
	flag.BoolVar(&o.localCopy, "local-copy", false, "keep a local copy of the newest checkpoint")
	flag.DurationVar(&o.ttl, "ttl", time.Hour, "how long Dedupe keeps an id")
	flag.IntVar(&o.parallelism, "p", 2, "parallelism")
	flag.StringVar(&o.profile, "cpuprofile", "", "file for a CPU profile")
	flag.BoolVar(&o.scale, "scale", false, "print a table for 1, 2, 4 and more cores, up to -p")
	flag.IntVar(&o.rounds, "rounds", 3, "with -scale: runs for each number of cores")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "events:", err)
		os.Exit(1)
	}
}

// runProgram runs the pipeline as an ordinary Weir program, which ../onflink submits to a cluster.
func runProgram() {
	p := pipeline{ttl: time.Hour}
	runner.Main("events", p.build, runner.Flags(func(f *flag.FlagSet) {
		f.StringVar(&p.servers, "servers", "127.0.0.1:19392", "HOST:PORT of the broker.")
		f.StringVar(&p.in, "in", "events", "Input topic.")
		f.StringVar(&p.out, "out", "out-", "Prefix of the output topics.")
	}))
}

func run(o options) error {
	if o.events <= 0 {
		return errors.New("-n must be positive")
	}
	chosen, err := variantOf(o.format, o.codec)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.scale {
		return scale(ctx, o)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(o.servers), kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.ProducerBatchMaxBytes(64<<10))
	if err != nil {
		return err
	}
	defer client.Close()
	p := &pipeline{ttl: o.ttl, servers: o.servers, in: fmt.Sprint(chosen.topicPrefix, o.events), out: fmt.Sprintf("out-%d-", time.Now().UnixMilli())}
	if o.load {
		return load(ctx, client, p.in, o.events, chosen.encode)
	}
	if err := createTopics(ctx, client, outputPartitions, p.outputs()...); err != nil {
		return err
	}
	err = measure(ctx, o, p, chosen)
	return errors.Join(err, deleteTopics(context.WithoutCancel(ctx), client, p.outputs()...))
}

// measure runs the job and prints one line. The rate covers the whole job, including its last commit.
func measure(ctx context.Context, o options, p *pipeline, chosen variant) error {
	stopProfile, err := process.Profile(o.profile)
	if err != nil {
		return err
	}
	defer stopProfile()
	dir, err := os.MkdirTemp("", "events")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	settings := []runner.Option{
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithEnvironment(os.Environ()), // release.sh configures another commit in this way.
		runner.WithOption("state.backend.lsm.memory", o.memory), runner.WithOption("state.backend.lsm.dir", dir+"/lsm"),
	}
	if o.localCopy {
		settings = append(settings, runner.WithOption("execution.checkpointing.local-copy-dir", dir+"/copy"))
	}
	began := time.Now()
	err = runner.Run(ctx, "events", func(j *stream.Job) {
		j.Parallelism(o.parallelism)
		j.StateBackend(stream.StateBackend(o.backend))
		j.Checkpoints(checkpoint.Options{Dir: dir + "/checkpoints", Interval: 10 * time.Second})
		chosen.build(j, p)
	}, settings...)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return err
	}
	fmt.Printf("events %s rows=%d sum=%d cpu=%dns rss=%dMB written=%dMB rate=%.0f/s\n", o.backend, p.rows.Load(), p.sum.Load(),
		process.CPUTime().Nanoseconds()/int64(o.events), process.PeakMemory()>>20, process.Written()>>20, float64(o.events)/time.Since(began).Seconds())
	return nil
}
