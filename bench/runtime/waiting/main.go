// Command waiting measures stream.AsyncRetryLater:
//
//	go run ./runtime/waiting -rates
//	go run ./runtime/waiting -memory
//
// With -rates, one subtask makes calls that only wait, while the job writes checkpoints to a temporary directory. Each
// round runs the job without the option, with it, with keys that fail at once, and with keys whose calls hang. The
// command prints the medians of three ratios of the rates of healthy keys.
//
// With -memory, all calls fail until the job has reached its number of waiting records on the lsm backend. The command
// then takes a checkpoint, and prints the peak memory of the process. Without a flag it measures both.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
)

type options struct {
	keys, records, lsmMB       int64
	limit, rounds              int
	latency, timeout, duration time.Duration
}

func main() {
	var o options
	rates := flag.Bool("rates", false, "measure only the rates")
	memory := flag.Bool("memory", false, "measure only the memory")
	profile := flag.String("cpuprofile", "", "write a CPU profile to this file")
	flag.Int64Var(&o.keys, "keys", 10_000, "number of keys")
	flag.IntVar(&o.limit, "limit", 100, "calls in flight")
	flag.IntVar(&o.rounds, "rounds", 3, "runs of each kind")
	flag.DurationVar(&o.latency, "latency", 5*time.Millisecond, "duration of a call")
	flag.DurationVar(&o.timeout, "timeout", 200*time.Millisecond, "timeout of a call")
	flag.DurationVar(&o.duration, "duration", 3*time.Second, "how long to measure each rate, after the warm-up")
	flag.Int64Var(&o.records, "records", 5_000_000, "waiting records of -memory")
	flag.Int64Var(&o.lsmMB, "lsm-mb", 256, "memory of lsm in -memory, in MB")
	flag.Parse()
	stopProfile, err := process.Profile(*profile)
	if err == nil {
		err = o.run(*rates || !*memory, *memory || !*rates)
		stopProfile()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "waiting:", err)
		os.Exit(1)
	}
}

func (o options) run(rates, memory bool) error {
	if min(o.keys, o.records, int64(o.rounds), int64(o.duration)) <= 0 {
		return errors.New("-keys, -records, -rounds and -duration must be positive")
	}
	if rates {
		if err := o.printRates(); err != nil {
			return err
		}
	}
	if !memory {
		return nil
	}
	return o.printMemory()
}

// request has 200 bytes.
type request struct {
	Customer int64
	Body     string
}

const bodyBytes = 192

// request returns the record i, whose body cannot be compressed by much.
func (o options) request(i int64) request {
	body := make([]byte, 0, bodyBytes+16)
	for x := uint64(i) + 1; len(body) < bodyBytes; {
		x = x*6364136223846793005 + 1442695040888963407
		body = strconv.AppendUint(body, x, 36)
	}
	return request{i % o.keys, string(body[:bodyBytes])}
}

type function = func(context.Context, request) (int64, error)

var errDown = errors.New("service unavailable")

func fail(context.Context, request) (int64, error) { return 0, errDown }

func hang(ctx context.Context, _ request) (int64, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func (o options) answer(ctx context.Context, r request) (int64, error) {
	select {
	case <-time.After(o.latency):
		return r.Customer, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// oneInHundred returns a function that calls broken for 1 % of the keys.
func (o options) oneInHundred(broken function) function {
	return func(ctx context.Context, r request) (int64, error) {
		if r.Customer%100 == 0 {
			return broken(ctx, r)
		}
		return o.answer(ctx, r)
	}
}

func (o options) printRates() error {
	later, failing := stream.AsyncRetryLater(time.Hour, 100_000_000), (o.keys+99)/100
	runs := []struct {
		name    string
		call    function
		option  stream.Option
		failing int64
		// base is the index of the run with which this run is compared.
		base int
	}{
		{"without the option", o.answer, stream.AsyncUnordered(), 0, 0},
		{"no failures", o.answer, later, 0, 0},
		{"1 % of the keys fail", o.oneInHundred(fail), later, failing, 1},
		{"1 % of the keys hang", o.oneInHundred(hang), later, failing, 1},
	}
	ratios := make([][]float64, len(runs))
	for range o.rounds {
		var rates []float64
		for i, r := range runs {
			rate, err := o.rate(r.call, r.option, r.failing)
			if err != nil {
				return err
			}
			rates = append(rates, rate)
			ratios[i] = append(ratios[i], rate/rates[r.base])
			fmt.Printf("%-22s %.0f results/s\n", r.name, rate)
		}
	}
	for i, r := range runs[1:] {
		fmt.Printf("%s, against %s: %.2f\n", r.name, runs[r.base].name, slices.Sorted(slices.Values(ratios[i+1]))[o.rounds/2])
	}
	return nil
}

// rate returns the results per second, from a second after the start, and once each failing key has failed.
func (o options) rate(call function, option stream.Option, failing int64) (rate float64, err error) {
	err = o.withJob(local.Options{}, time.Second, call, option, func(j runningJob) error {
		time.Sleep(time.Second)
		if err := j.await("asyncWaitingKeys", failing); err != nil {
			return err
		}
		before, begin := j.Status().RecordsOut, time.Now()
		time.Sleep(o.duration)
		rate = float64(j.Status().RecordsOut-before) / time.Since(begin).Seconds()
		return nil
	})
	return rate, err
}

func (o options) printMemory() error {
	process.ResetPeakMemory()
	begin, cpu := time.Now(), process.CPUTime()
	lsm := local.Options{StateBackend: local.LSM, LSMMemory: o.lsmMB * 1_000_000}
	return o.withJob(lsm, 10*time.Second, fail, stream.AsyncRetryLater(time.Hour, int(o.records)), func(j runningJob) error {
		if err := j.await("asyncWaitingRecords", o.records); err != nil {
			return err
		}
		if _, err := j.Checkpoint(context.Background()); err != nil {
			return err
		}
		fmt.Printf("%d waiting records of %d keys: peak memory %d MB, after %v and %v of CPU time\n",
			j.gauge("asyncWaitingRecords"), j.gauge("asyncWaitingKeys"), process.PeakMemory()/1_000_000,
			time.Since(begin).Round(time.Second), (process.CPUTime() - cpu).Round(time.Second))
		return nil
	})
}

// runningJob is a job whose context ends with it.
type runningJob struct {
	*local.Job
	ctx context.Context
}

func (j runningJob) gauge(name string) int64 {
	for _, op := range j.Status().Operators {
		if i := slices.IndexFunc(op.Gauges, func(g embedded.Gauge) bool { return g.Name == name }); i >= 0 {
			return op.Gauges[i].Value
		}
	}
	return 0
}

// await waits until a gauge has reached a value.
func (j runningJob) await(gauge string, value int64) error {
	for j.gauge(gauge) < value && j.ctx.Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
	return j.ctx.Err()
}

// withJob runs the job while measure runs.
func (o options) withJob(eo local.Options, interval time.Duration, call function, option stream.Option,
	measure func(runningJob) error,
) error {
	dir, err := os.MkdirTemp("", "weir-waiting")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	job := stream.NewJob("waiting")
	requests := stream.From(job, "requests", datagen.Source(1<<50, o.request))
	results := stream.KeyedAsyncMap(stream.KeyBy(requests, func(r request) int64 { return r.Customer }), "call", call,
		option, stream.AsyncLimit(o.limit), stream.AsyncTimeout(o.timeout))
	stream.To(results, "out", connector.Discard[int64]())
	g, err := job.Build()
	if err != nil {
		return err
	}
	eo.Parallelism, eo.Restart, eo.Logger = 1, checkpoint.None{}, slog.New(slog.DiscardHandler)
	eo.Checkpoint = checkpoint.Options{Dir: filepath.Join(dir, "checkpoints"), Interval: interval}
	if eo.StateBackend == local.LSM {
		eo.LSMDir = filepath.Join(dir, "lsm")
	}
	e, err := local.New(g, eo)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		defer cancel()
		done <- e.Run(ctx)
	}()
	err = measure(runningJob{e, ctx})
	cancel()
	if ended := <-done; !errors.Is(ended, context.Canceled) {
		return fmt.Errorf("the job ended early: %w", ended)
	}
	return err
}
