package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/delay"
)

// windowSize is no multiple of the interval of watermarks or checkpoints. Live.java has the same size.
const windowSize = 537 * time.Millisecond

// settings holds the flags of the command.
type settings struct {
	engine, job, backend, options string
	servers, flink, cpuProfile    string
	rate, keys                    int64
	partitions, parallelism       int
	brokerPID                     int
	exact                         bool
	interval, warm, span          time.Duration

	compare    bool
	pairs      int
	variants   string
	warmBroker time.Duration

	// topic and dir are set only for the child.
	topic, dir string

	// flags are the flags as they were given, and rows the arguments that follow them.
	flags, rows []string
}

// parse parses a command line. If a flag occurs twice, the later value counts.
func parse(args []string) (settings, error) {
	var s settings
	f := flag.NewFlagSet("live", flag.ExitOnError)
	f.StringVar(&s.engine, "engine", "weir", "weir, flink, or loop for a bare client that only copies")
	f.StringVar(&s.job, "job", "state", "copy, state, deep, window, pattern or mixed")
	f.Int64Var(&s.rate, "rate", 2000, "records per second; with 0, the input stops when the engine has caught up")
	f.Int64Var(&s.keys, "keys", 1000, "number of keys; each gets a record before the measurement")
	f.IntVar(&s.partitions, "partitions", 12, "partitions of each topic")
	f.IntVar(&s.parallelism, "p", 2, "parallelism")
	f.StringVar(&s.backend, "backend", "heap", "heap, or lsm with 256 MB; on Flink, these select hashmap and RocksDB")
	f.BoolVar(&s.exact, "exact", false, "write exactly once")
	f.DurationVar(&s.interval, "interval", 10*time.Second, "checkpoint interval")
	f.DurationVar(&s.warm, "warm", 12*time.Second, "time between the catch-up and the measurement; Flink needs 12s")
	f.DurationVar(&s.span, "for", 20*time.Second, "time that is measured")
	f.StringVar(&s.options, "options", "", "KEY=VALUE,... for the engine; linger=MILLISECONDS is for its producer")
	f.StringVar(&s.servers, "servers", "127.0.0.1:19092", "the broker's HOST:PORT")
	f.IntVar(&s.brokerPID, "broker-pid", 0, "also report the CPU time of this process")
	f.StringVar(&s.flink, "flink", "peers/flink/run.sh", "the script that runs Flink")
	f.StringVar(&s.cpuProfile, "cpuprofile", "", "write a CPU profile of Weir or the loop to this file")
	f.BoolVar(&s.compare, "compare", false, "compare the variants of the rows that the arguments name (default: all)")
	f.IntVar(&s.pairs, "pairs", 3, "with -compare: runs of each variant")
	f.StringVar(&s.variants, "variants", "", "with -compare: run only these variants, such as weir,flink")
	f.DurationVar(&s.warmBroker, "warm-broker", 2*time.Minute, "with -compare: time of traffic before the first row")
	f.StringVar(&s.topic, "topic", "", "set only for the child process")
	f.StringVar(&s.dir, "dir", "", "set only for the child process")
	if err := f.Parse(args); err != nil {
		return s, err
	}
	s.flags, s.rows = args[:len(args)-f.NArg()], f.Args()
	return s, s.validate()
}

func (s settings) validate() error {
	switch {
	case len(s.rows) > 0 && !s.compare:
		return fmt.Errorf("unexpected arguments %q: rows need -compare", s.rows)
	case s.engine != "weir" && s.engine != "flink" && s.engine != "loop":
		return fmt.Errorf("invalid -engine %q: want weir, flink or loop", s.engine)
	case s.backend != "heap" && s.backend != "lsm":
		return fmt.Errorf("invalid -backend %q: want heap or lsm", s.backend)
	case s.keys <= 0 || s.partitions <= 0 || s.parallelism <= 0 || s.pairs <= 0 || s.interval <= 0 || s.span <= 0:
		return errors.New("-keys, -partitions, -p, -pairs, -interval and -for must be positive")
	case s.rate < 0 || s.warm < 0 || s.warmBroker < 0:
		return errors.New("-rate, -warm and -warm-broker must not be negative")
	case s.compare && s.cpuProfile != "":
		return errors.New("-compare makes several runs; use -cpuprofile with a single run")
	}
	return s.delayJob().Validate()
}

func (s settings) delayJob() delay.Job {
	if s.engine == "loop" {
		return delay.Job{Name: "copy"}
	}
	return delay.Job{Name: s.job, Window: windowSize}
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "live:", err)
		os.Exit(1)
	}
}

func run() error {
	s, err := parse(os.Args[1:])
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch {
	case s.topic != "":
		return runChild(ctx, s)
	case s.compare:
		return compare(ctx, s, measure, os.Stdout, os.Stderr)
	}
	r, err := measure(ctx, s)
	if err == nil {
		fmt.Printf("%s on %s: %v\n", s.delayJob().Name, s.engine, r)
	}
	return err
}
