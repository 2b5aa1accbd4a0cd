package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/dist"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/stream"
)

type flags struct {
	job, dist, dir, cpuProfile string
	backend, contention        string
	records, keys, memory      int64
	perMilli                   int64
	parallelism, valueBytes    int
	fill, sum                  bool
	interval                   time.Duration
	batch, json, scale         bool
	kafka                      kafkaFlags
	// given holds the names of the flags that were set on the command line.
	given   []string
	monitor *monitor
}

func main() {
	f := flags{monitor: newMonitor(os.Stderr)}
	flag.StringVar(&f.job, "job", "keyed", "source, chain, keyed, keyed-string, dedupe, mapstate, timers, profile, history, bigmap, tumbling, sliding, sliding-hour, tumbling-slow, p99-sliding, p99-tumbling, kafka-load, kafka-read, kafka-copy or kafka-window")
	flag.Int64Var(&f.records, "records", 40_000_000, "number of records")
	flag.Int64Var(&f.keys, "keys", 1_000_000, "number of keys")
	flag.Int64Var(&f.perMilli, "per-ms", 1000, "records per millisecond of event time; lower values cover a longer time span")
	flag.IntVar(&f.parallelism, "parallelism", 2, "subtasks per operator")
	flag.StringVar(&f.dist, "dist", "uniform", "key distribution: uniform, hot (90 % of the records on 1 % of the keys), single (90 % on one key) or fixed (all records on 1 % of the keys)")
	flag.BoolVar(&f.fill, "fill", false, "write each key once first; -records and the rate then count only the updates that follow")
	flag.BoolVar(&f.sum, "sum", false, "profile and tumbling: add the sum of all results to the output of -json")
	flag.IntVar(&f.valueBytes, "value-bytes", 8, "size of the keyed job's state value: 8 or 100")
	flag.DurationVar(&f.interval, "checkpoint-interval", 0, "time between checkpoints (default: none; for Kafka jobs 1s, or 970ms with -rate)")
	flag.StringVar(&f.dir, "checkpoint-dir", "", "checkpoint directory (default: a temporary directory)")
	flag.StringVar(&f.backend, "backend", "heap", "state backend: heap or lsm")
	flag.Func("memory", "memory of the lsm backend, in `bytes` or with a unit, such as 2GB (default: 40 % of the available memory)", func(s string) (err error) {
		f.memory, err = config.ParseSize(s)
		return err
	})
	flag.BoolVar(&f.batch, "batch", false, "run in batch mode")
	flag.StringVar(&f.cpuProfile, "cpuprofile", "", "write a CPU profile to this file")
	flag.BoolVar(&f.json, "json", false, "print one JSON object as the last line")
	flag.StringVar(&f.contention, "contention", "", "write mutex and block profiles to `prefix`.mutex and prefix.block")
	flag.BoolVar(&f.scale, "scale", false, "print a table for the parallelisms 1, 2, 4 and so on, each on as many cores, up to -parallelism (default: all cores); -records is per core, and checkpoints default to 1s")
	f.kafka.declare()
	flag.Parse()
	ctx, stop := untilSignal(context.Background())
	defer stop()
	flag.Visit(func(g *flag.Flag) { f.given = append(f.given, g.Name) })
	err := f.validate(flag.Args())
	switch {
	case err != nil:
	case f.scale:
		err = scale(ctx, f)
	case f.contention != "":
		err = withContentionProfiles(f.contention, func() error { return run(ctx, f) })
	default:
		err = run(ctx, f)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "rate:", err)
		os.Exit(1)
	}
}

// untilSignal returns a context that SIGINT or SIGTERM cancels, so that the run can clean up. A
// second signal terminates the process.
func untilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

type checkpointResult struct {
	ID           int64   `json:"id"`
	DurationMS   float64 `json:"duration_ms"`
	EncodingMS   float64 `json:"encoding_ms"`
	BarrierMaxUS float64 `json:"barrier_max_us"`
	Bytes        int64   `json:"bytes"`
}

type result struct {
	Job              string             `json:"job"`
	Records          int64              `json:"records"`
	RecordsPerSecond float64            `json:"records_per_second"`
	CPUPerRecord     float64            `json:"cpu_us_per_record"`
	PeakRSS          int64              `json:"peak_rss_bytes"`
	AllocsPerRecord  float64            `json:"allocs_per_record"`
	Checkpoints      []checkpointResult `json:"checkpoints"`
	BatchGapP999US   float64            `json:"batch_gap_p999_us"`
	// FillPerSecond is the rate of the initial writes of -fill.
	FillPerSecond float64 `json:"fill_per_second,omitempty"`
	// Sum is the sum of all results, with -sum.
	Sum *int64 `json:"sum,omitempty"`
	// Warnings counts the warnings during the run. Any warning makes the figures unreliable.
	Warnings int64 `json:"warnings,omitempty"`

	begin time.Time
}

func run(ctx context.Context, f flags) error {
	if strings.HasPrefix(f.job, "kafka-") {
		return runKafka(ctx, f)
	}
	w := &workload{job: f.job, n: f.records, keys: f.keys, perMilli: f.perMilli, parallelism: f.parallelism, hot: dist.Hot[f.dist], single: f.dist == dist.Single, fill: f.fill, valueBytes: f.valueBytes}
	if f.sum {
		w.sum = new(atomic.Int64)
	}
	j := stream.NewJob("rate-" + f.job)
	if err := w.build(j); err != nil {
		return err
	}
	r, end, err := measure(ctx, f, j, w.share()*int64(f.parallelism))
	if err != nil {
		return err
	}
	filled := w.filled() * int64(f.parallelism)
	r.RecordsPerSecond = 2 * float64(r.Records-filled) / 3 / end.Sub(time.Unix(0, w.steadyFrom.Load())).Seconds()
	if filled > 0 {
		r.FillPerSecond = float64(filled) / time.Unix(0, w.filledAt.Load()).Sub(r.begin).Seconds()
	}
	if f.sum {
		r.Sum = new(w.sum.Load())
	}
	return show(r, f.json)
}

// measure runs a job that reads n records, and returns the measurements and the end time. The rate
// covers the whole run.
func measure(ctx context.Context, f flags, j *stream.Job, n int64) (result, time.Time, error) {
	job, checkpoints, cleanup, err := prepare(f, j)
	if err != nil {
		return result{}, time.Time{}, err
	}
	defer cleanup()
	stop, err := process.Profile(f.cpuProfile)
	if err != nil {
		return result{}, time.Time{}, err
	}
	defer stop()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpu, begin := process.CPUTime(), time.Now()
	ctx, abort := f.monitor.withBrokerTimeout(ctx)
	defer abort(nil)
	if err := job.Run(ctx); err != nil {
		return result{}, time.Time{}, cmp.Or(context.Cause(ctx), err)
	}
	end := time.Now()
	cpu = process.CPUTime() - cpu
	runtime.ReadMemStats(&after)
	if err := checkRecordCount(job.Status().RecordsIn, n); err != nil {
		return result{}, time.Time{}, err
	}
	return result{
		Job: f.job, Records: n, begin: begin,
		RecordsPerSecond: float64(n) / end.Sub(begin).Seconds(),
		CPUPerRecord:     float64(cpu.Nanoseconds()) / 1e3 / float64(n),
		PeakRSS:          process.PeakMemory(),
		AllocsPerRecord:  float64(after.Mallocs-before.Mallocs) / float64(n),
		Checkpoints:      checkpoints(),
		BatchGapP999US:   float64(job.BatchGap(0.999).Nanoseconds()) / 1e3,
		Warnings:         f.monitor.warnings.Load(),
	}, end, nil
}

// checkRecordCount fails unless the job read exactly the n records that the figures are divided by.
func checkRecordCount(read, n int64) error {
	if read != n {
		return fmt.Errorf("the job read %d records, not %d, so its figures are invalid", read, n)
	}
	return nil
}

// checkDirUnused fails if dir holds checkpoints of an earlier run, because the job would resume
// from them.
func checkDirUnused(dir, job string) error {
	if dir == "" {
		return nil
	}
	before := filepath.Join(dir, job)
	switch _, err := os.Stat(before); {
	case err == nil:
		return fmt.Errorf("%s holds checkpoints of an earlier run, from which this run would resume: remove it, or use another -checkpoint-dir", before)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("check -checkpoint-dir: %w", err)
	}
	return nil
}

// prepare returns the runnable job, a function that lists the checkpoints completed so far, and a
// cleanup function.
func prepare(f flags, j *stream.Job) (*local.Job, func() []checkpointResult, func(), error) {
	g, err := j.Build()
	if err != nil {
		return nil, nil, nil, err
	}
	if err := checkDirUnused(f.dir, g.Job); err != nil {
		return nil, nil, nil, err
	}
	o, checkpoints, cleanup, err := options(f)
	if err != nil {
		return nil, nil, nil, err
	}
	job, err := local.New(g, o)
	if err != nil {
		cleanup()
		return nil, nil, nil, err
	}
	return job, checkpoints, cleanup, nil
}

// options returns the runner's options, a function that lists the completed checkpoints, and a
// function that removes the temporary directory.
func options(f flags) (local.Options, func() []checkpointResult, func(), error) {
	var mu sync.Mutex
	seen := []checkpointResult{}
	o := local.Options{Parallelism: f.parallelism, Restart: checkpoint.None{}, StateBackend: local.Backend(f.backend), LSMMemory: f.memory, Logger: f.monitor.log}
	if f.batch {
		o.RuntimeMode = stream.Batch
	}
	o.OnEvent = func(e local.Event) {
		if e.Kind != local.CheckpointCompleted {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, checkpointResult{
			ID: e.Checkpoint, DurationMS: e.Duration.Seconds() * 1e3, EncodingMS: e.Encoding.Seconds() * 1e3,
			BarrierMaxUS: float64(e.BarrierMax.Nanoseconds()) / 1e3, Bytes: e.Bytes,
		})
	}
	list := func() []checkpointResult { mu.Lock(); defer mu.Unlock(); return seen }
	cleanup := func() {}
	if f.interval > 0 {
		dir := f.dir
		if dir == "" {
			tmp, err := os.MkdirTemp("", "weir-rate-")
			if err != nil {
				return o, nil, nil, err
			}
			dir, cleanup = tmp, func() { os.RemoveAll(tmp) }
		}
		// The timeout is shorter than the transaction timeout of the Kafka jobs.
		o.Checkpoint = checkpoint.Options{Interval: f.interval, Dir: dir, Timeout: 5 * time.Minute, Incremental: true}
	}
	return o, list, cleanup, nil
}

func show(r result, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(os.Stdout).Encode(r)
	}
	fmt.Printf("%s: %.2f M records/s, %.3f µs CPU per record, %.4f allocations per record, peak RSS %d MB, batch gap p99.9 %.0f µs\n",
		r.Job, r.RecordsPerSecond/1e6, r.CPUPerRecord, r.AllocsPerRecord, r.PeakRSS>>20, r.BatchGapP999US)
	if r.FillPerSecond > 0 {
		fmt.Printf("  filled with %.2f M keys/s\n", r.FillPerSecond/1e6)
	}
	for _, c := range r.Checkpoints {
		fmt.Printf("  checkpoint %d: %.0f ms, encoding %.0f ms, barrier at most %.0f µs, %d bytes\n", c.ID, c.DurationMS, c.EncodingMS, c.BarrierMaxUS, c.Bytes)
	}
	if w := warningNote(r.Warnings); w != "" {
		fmt.Println(" ", w)
	}
	return nil
}
