package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/stream"
)

const (
	// warmUp is the initial period that is excluded from the latencies.
	warmUp = 3 * time.Second
	// silence, added to the checkpoint interval, is the time without results after which no more
	// results are expected.
	silence = 10 * time.Second
	// enoughForP999 is the minimum number of samples for reporting p99.9.
	enoughForP999 = 1000
)

type latencyResult struct {
	Job      string  `json:"job"`
	Delivery string  `json:"delivery"`
	Rate     int64   `json:"rate"`
	Produced float64 `json:"produced_per_second"`
	Samples  int     `json:"samples"`
	// Windows is the number of windows that contributed samples.
	Windows int     `json:"windows,omitempty"`
	P50     float64 `json:"p50_ms"`
	P99     float64 `json:"p99_ms"`
	P999    float64 `json:"p999_ms,omitempty"` // 0: too few samples
	Max     float64 `json:"max_ms"`
	// Warnings counts the warnings during the run. Any warning makes the figures unreliable.
	Warnings int64 `json:"warnings,omitempty"`
}

// latency runs the job while a producer writes to its input at a fixed rate. A latency begins at
// the time for which a record was scheduled. It ends when the broker acknowledges the result
// (at-least-once) or when a read_committed consumer receives the result (exactly-once). A window's
// latency begins with the record that moves the last partition's watermark past the end of the
// window.
func (k *kafkaJob) latency(ctx context.Context) error {
	l := &latencies{passed: map[int64]time.Time{}, ended: map[int64]bool{}, windows: k.job == "kafka-window", window: k.kafka.window.Milliseconds()}
	if k.kafka.delivery == "at-least-once" {
		k.sink = append(k.sink, kafka.Client(kgo.WithHooks(acknowledged{l})))
	}
	profiled, err := process.Profile(k.cpuProfile)
	if err != nil {
		return err
	}
	defer profiled()
	run, stop := k.monitor.withBrokerTimeout(ctx)
	defer stop(nil)
	var wg sync.WaitGroup
	part := func(f func(context.Context) error) {
		wg.Go(func() {
			if err := f(run); err != nil && run.Err() == nil {
				stop(err)
			}
		})
	}
	part(k.live(l))
	if k.kafka.delivery == "exactly-once" {
		part(func(ctx context.Context) error { return consume(ctx, k.kafka.servers, k.out, l) })
	}
	var produced float64
	part(func(ctx context.Context) (err error) {
		if produced, err = k.feed(ctx, l); err == nil {
			l.awaitQuiet(ctx, k.records, k.interval+silence)
			if err = l.complete(k.records); err == nil {
				stop(errDone)
			}
		}
		return err
	})
	wg.Wait()
	if err := context.Cause(run); !errors.Is(err, errDone) {
		return err
	}
	return l.show(latencyResult{Job: k.job, Delivery: k.kafka.delivery, Rate: k.kafka.rate, Produced: produced, Warnings: k.monitor.warnings.Load()}, k.json)
}

var errDone = errors.New("done")

// live returns a function that runs the job.
func (k *kafkaJob) live(l *latencies) func(context.Context) error {
	return func(ctx context.Context) error {
		j := stream.NewJob("rate-" + k.job)
		k.stamped = !l.windows
		if err := k.build(j); err != nil {
			return err
		}
		job, _, cleanup, err := prepare(k.flags, j)
		if err != nil {
			return err
		}
		defer cleanup()
		return job.Run(ctx)
	}
}

// feed produces the records on schedule, each stamped with its scheduled time in microseconds. It
// returns the achieved rate in records per second.
func (k *kafkaJob) feed(ctx context.Context, l *latencies) (float64, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(k.kafka.servers), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.RecordDeliveryTimeout(brokerTimeout), kgo.WithHooks(k.monitor))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	promise, failed := firstFailure()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	start := time.Now()
	l.begin(start)
	due := func(i int64) time.Time { return start.Add(time.Duration(float64(i) / float64(k.kafka.rate) * 1e9)) }
	for i := int64(0); i < k.records; {
		select {
		case now := <-tick.C:
			for ; i < k.records && !due(i).After(now); i++ {
				at := due(i)
				l.pass(at, due(i+partitions-1))
				key := userKey(i, k.keys)
				cl.Produce(ctx, &kgo.Record{
					Topic: k.in, Partition: int32(i % partitions), Key: []byte(key),
					Value: visitJSON(key, at.UnixMilli(), at.UnixMicro(), i),
				}, promise)
			}
		case err := <-failed:
			return 0, err
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	err = cl.Flush(ctx)
	return float64(k.records) / time.Since(start).Seconds(), err
}

// consume reads committed results and records their latencies.
func consume(ctx context.Context, servers, topic string, l *latencies) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		now := time.Now()
		if err := fetches.Err(); err != nil {
			return err
		}
		var failed error
		fetches.EachRecord(func(r *kgo.Record) {
			if err := l.arrive(r.Value, now); err != nil {
				failed = err
			}
		})
		if failed != nil {
			return failed
		}
	}
}

// acknowledged is a client hook that records the latency of each result that the broker
// acknowledges.
type acknowledged struct{ l *latencies }

func (a acknowledged) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	if err == nil {
		_ = a.l.arrive(r.Value, time.Now()) // the job's own output always decodes
	}
}

// latencies collects the latency samples.
type latencies struct {
	windows bool
	window  int64 // milliseconds

	mu       sync.Mutex
	from     time.Time // earlier samples are warm-up
	end      int64     // end of the next window to close, in milliseconds
	passed   map[int64]time.Time
	ended    map[int64]bool // windows that contributed samples
	last     time.Time      // arrival time of the latest result
	received int64          // number of results, including warm-up
	all      []time.Duration
}

var rows = codec.JSON[Row]()

func (l *latencies) begin(start time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.from = start.Add(warmUp)
	l.end = (start.UnixMilli()/l.window + 1) * l.window
}

// pass records the start of the latency for each window that the record scheduled for at closes.
// The window closes only when every partition has such a record, which is the case at the time
// last.
func (l *latencies) pass(at, last time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at.UnixMilli()-disorder.Milliseconds() >= l.end {
		l.passed[l.end] = last
		l.end += l.window
	}
}

// arrive records the latency of a result.
func (l *latencies) arrive(value []byte, now time.Time) error {
	r, err := rows.Decode(value)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = now
	l.received++
	since := time.UnixMicro(r.Sum)
	if l.windows {
		var ok bool
		if since, ok = l.passed[r.End]; !ok {
			return fmt.Errorf("the result of window %d arrived before the record that closes the window", r.End)
		}
	}
	if !since.Before(l.from) {
		l.all = append(l.all, now.Sub(since))
		if l.windows {
			l.ended[r.End] = true
		}
	}
	return nil
}

// isComplete reports whether all n records have a result. It is always false for windows, whose
// number of results is unknown.
func (l *latencies) isComplete(n int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.windows && l.received >= n
}

// complete fails if results are missing, because the missing results would have been the slowest.
func (l *latencies) complete(n int64) error {
	if l.windows || l.isComplete(n) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Errorf("received only %d results of %d records", l.received, n)
}

// awaitQuiet waits until all n results have arrived, or until no result has arrived for the
// duration quiet.
func (l *latencies) awaitQuiet(ctx context.Context, n int64, quiet time.Duration) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	since := time.Now()
	for {
		select {
		case now := <-tick.C:
			l.mu.Lock()
			if l.last.After(since) {
				since = l.last
			}
			l.mu.Unlock()
			if now.Sub(since) > quiet || l.isComplete(n) {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (l *latencies) show(r latencyResult, asJSON bool) error {
	r, err := l.sum(r)
	if err != nil {
		return err
	}
	if asJSON {
		return json.NewEncoder(os.Stdout).Encode(r)
	}
	fmt.Println(r)
	return nil
}

// sum returns r with the sample counts and percentiles filled in.
func (l *latencies) sum(r latencyResult) (latencyResult, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) == 0 {
		return r, errors.New("no result arrived after the warm-up: increase -records")
	}
	slices.Sort(l.all)
	at := func(q float64) float64 {
		return float64(l.all[min(len(l.all)-1, int(q*float64(len(l.all))))].Microseconds()) / 1e3
	}
	r.Samples = len(l.all)
	r.Windows = len(l.ended)
	r.P50 = at(0.5)
	r.P99 = at(0.99)
	r.Max = at(1)
	if r.Samples >= enoughForP999 {
		r.P999 = at(0.999)
	}
	return r, nil
}

func (r latencyResult) String() string {
	s := fmt.Sprintf("%s, %s, %d records/s (%.0f written): latency p50 %.1f ms, p99 %.1f ms", r.Job, r.Delivery, r.Rate, r.Produced, r.P50, r.P99)
	if r.Samples >= enoughForP999 {
		s += fmt.Sprintf(", p99.9 %.1f ms", r.P999)
	}
	s += fmt.Sprintf(", max %.1f ms, of %d results", r.Max, r.Samples)
	if r.Windows > 0 {
		s += fmt.Sprintf(" of %d windows", r.Windows)
	}
	if w := warningNote(r.Warnings); w != "" {
		s += "\n  " + w
	}
	return s
}
