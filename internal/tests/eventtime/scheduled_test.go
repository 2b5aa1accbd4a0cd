//go:build long

package eventtime

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// scheduledSeries runs a job again and again in one directory. Its topics a and b have two partitions each.
type scheduledSeries struct {
	*testing.T
	dir    string
	broker *kafkatest.Broker
	client *kgo.Client
	out    *collect.Sink[int64]
	log    *logCount
}

// newScheduledSeries marks the test as parallel. The series counts the warnings that contain warning.
func newScheduledSeries(t *testing.T, warning string) *scheduledSeries {
	t.Parallel()
	s := &scheduledSeries{T: t, dir: t.TempDir(), broker: kafkatest.Start(t), out: collect.NewExactlyOnce[int64](), log: &logCount{text: warning}}
	s.broker.CreateTopic("a", 2)
	s.broker.CreateTopic("b", 2)
	s.client = s.newClient()
	return s
}

func (s *scheduledSeries) newClient(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.broker.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	expect.NoError(s.T, err)
	s.Cleanup(client.Close)
	return client
}

func produceNumbers(ctx context.Context, client *kgo.Client, topic string, partition int32, first, end int) error {
	var records []*kgo.Record
	for n := first; n < end; n++ {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(strconv.Itoa(n))})
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// put writes the numbers from first up to end.
func (s *scheduledSeries) put(topic string, partition int32, first, end int) {
	s.Helper()
	expect.NoError(s.T, produceNumbers(s.Context(), s.client, topic, partition, first, end))
}

func (s *scheduledSeries) topic(name string, opts ...kafka.SourceOption) *kafka.TopicSource[int64] {
	return kafka.Source(name, codec.JSON[int64](), append(opts, kafka.Brokers(s.broker.Addr()))...)
}

// start begins a run whose results go to s.out.
func (s *scheduledSeries) start(ctx context.Context, build func(*stream.Job) numbers, opts ...runner.Option) *runner.Handle {
	s.Helper()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	h, err := runner.Start(ctx, "series", func(j *stream.Job) { stream.To(build(j), "out", s.out) }, append([]runner.Option{
		runner.WithParallelism(2), runner.WithLogger(warningsTo(s.log)), runner.WithOption("restart-strategy.type", "none"),
		runner.WithOption("execution.checkpointing.dir", s.dir), runner.WithOption("execution.checkpointing.interval", "100 ms"),
	}, opts...)...)
	if err != nil {
		cancel()
		s.Fatal(err)
	}
	s.Cleanup(func() {
		cancel()
		<-h.Done()
	})
	return h
}

var untilCaughtUp = runner.WithOption("execution.until-caught-up", "true")

// run makes one scheduled run.
func (s *scheduledSeries) run(build func(*stream.Job) numbers, opts ...runner.Option) {
	s.Helper()
	expect.NoError(s.T, s.start(s.Context(), build, append(opts, untilCaughtUp)...).Wait())
}

// want compares the output of all runs, in any order.
func (s *scheduledSeries) want(values []int64) {
	s.Helper()
	if got := slices.Sorted(slices.Values(s.out.Values())); !slices.Equal(got, values) {
		s.Fatalf("got %d results, want %d: %.500s", len(got), len(values), fmt.Sprint(got))
	}
}

// perTen counts the numbers of each 10 seconds.
func perTen(in numbers) numbers {
	return stream.Aggregate(stream.KeyBy(in, func(int64) int64 { return 0 }), "count", window.Tumbling(10*time.Second), agg.Count[int64](),
		func(_ int64, _ window.Span, n int64) int64 { return n })
}

func TestBacklogIsReadFirstAfterDowntime(t *testing.T) {
	broadcast := func(o, p numbers) numbers {
		return stream.KeyedBroadcastProcess(stream.Connect(byLastDigit(o), stream.Broadcast(p)), "op", newAllPrices[int64])
	}
	for name, c := range map[string]struct {
		apply     func(orders, prices numbers) numbers
		scheduled bool
	}{
		"broadcast":     {apply: broadcast},
		"scheduled run": {apply: broadcast, scheduled: true},
		"join":          {apply: func(o, p numbers) numbers { return joinPrices(o, p) }},
		"table": {apply: func(o, p numbers) numbers {
			return table.Enrich(byLastDigit(o), table.Latest(byLastDigit(p), "latest"), "op", func(_ int64, price *int64) int64 { return *price/priceKeys + 1 })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScheduledSeries(t, "backlog")
			build := func(j *stream.Job) numbers {
				return c.apply(stream.From(j, "a", s.topic("a")), stream.From(j, "b", ratelimit.Limit(s.topic("b"), ratelimit.PerSecond(20_000))))
			}
			var want []int64
			for i, parallelism := range []int{2, 16, 3} {
				s.put("b", 0, i*300*priceKeys, (i+1)*300*priceKeys)
				s.put("a", 0, 0, priceKeys)
				want = append(want, slices.Repeat([]int64{int64(i+1) * 300}, priceKeys)...)
				if c.scheduled {
					s.run(build, runner.WithParallelism(parallelism))
				} else {
					h := s.start(t.Context(), build, runner.WithParallelism(parallelism))
					jobtest.Await(t, "the results are committed", func() bool { return s.out.Len() >= len(want) })
					expect.NoError(t, h.Stop(t.Context()))
				}
				s.want(want)
			}
			if n := s.log.Load(); n > 0 {
				t.Errorf("got %d warnings", n)
			}
		})
	}
}

// Each run is first killed at a record. A window is open at the end of each run.
func TestScheduledRunsGiveTheOutputOfOneJob(t *testing.T) {
	for name, read := range map[string]func(*scheduledSeries, *stream.Job) numbers{
		"kafka": func(s *scheduledSeries, j *stream.Job) numbers { return stream.From(j, "a", s.topic("a"), inOrder) },
		"awaited discovery": func(s *scheduledSeries, j *stream.Job) numbers {
			return stream.From(j, "a", s.topic("a", kafka.DiscoverEvery(time.Hour)), inOrder)
		},
		"hybrid": func(s *scheduledSeries, j *stream.Job) numbers {
			return stream.From(j, "a", hybrid.Then(hybrid.New(datagen.FromSlice([]int64{})), s.topic("a")), inOrder)
		},
		"asynchronous calls": func(s *scheduledSeries, j *stream.Job) numbers {
			return stream.AsyncMap(stream.From(j, "a", s.topic("a"), inOrder), "call", func(ctx context.Context, n int64) (int64, error) {
				select {
				case <-time.After(20 * time.Millisecond): // The calls are pending when the source has caught up.
				case <-ctx.Done():
				}
				return n, ctx.Err()
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScheduledSeries(t, "late")
			var killAt atomic.Int64
			errKilled := errors.New("killed")
			build := func(j *stream.Job) numbers {
				return perTen(stream.TryMap(read(s, j), func(n int64) (int64, error) {
					if n == killAt.Load() {
						return 0, errKilled
					}
					return n, nil
				}))
			}
			for i, parallelism := range []int{1, 16, 3} {
				s.put("a", 0, i*205, (i+1)*205)
				s.put("a", 1, i*205, (i+1)*205)
				killAt.Store(int64(i*205 + 150))
				expect.ErrorIs(t, s.start(t.Context(), build, untilCaughtUp).Wait(), errKilled)
				killAt.Store(-1)
				s.run(build, runner.WithParallelism(parallelism))
				s.want(slices.Repeat([]int64{20}, ((i+1)*205-1)/10))
			}
			s.run(build)
			s.want(slices.Repeat([]int64{20}, 61))
		})
	}
}

func TestScheduledRunsCountTheirPausesAsQuietTime(t *testing.T) {
	const timeout = 4 * time.Second
	for name, read := range map[string]func(*scheduledSeries, *stream.Job) numbers{
		"source": func(s *scheduledSeries, j *stream.Job) numbers {
			return stream.From(j, "a", s.topic("a"), inOrder.Idle(timeout))
		},
		"assigner": func(s *scheduledSeries, j *stream.Job) numbers {
			return stream.AssignEventTime(stream.From(j, "a", s.topic("a")), "time", inOrder.Idle(timeout))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScheduledSeries(t, "late")
			build := func(j *stream.Job) numbers { return perTen(read(s, j)) }
			s.put("a", 0, 0, 25)
			s.run(build)
			<-time.After(timeout) // Partition 1 stays empty.
			for _, end := range []int{45, 65} {
				s.put("a", 0, end-20, end)
				s.run(build)
				s.want(slices.Repeat([]int64{10}, end/10))
			}
		})
	}
}

func TestScheduledRunEndsAlthoughAlignedSplitsEndAtOtherTimes(t *testing.T) {
	s := newScheduledSeries(t, "late")
	aligned := inOrder.Align("all", time.Second)
	build := func(j *stream.Job) numbers {
		return stream.Union(stream.From(j, "a", s.topic("a"), aligned), stream.From(j, "b", s.topic("b"), aligned))
	}
	total := 0
	for i, parallelism := range []int{1, 2} {
		s.put("a", 0, i*10, (i+1)*10)
		s.put("a", 1, i*3000, (i+1)*3000)
		s.put("b", 0, i*5000, (i+1)*5000)
		total += 8010
		s.run(build, runner.WithParallelism(parallelism))
		if s.out.Len() != total {
			t.Fatalf("got %d records, want %d", s.out.Len(), total)
		}
	}
}

// Each record that the job reads causes a further record.
func TestScheduledRunEndsAlthoughItsInputKeepsGrowing(t *testing.T) {
	for _, source := range []string{"kafka", "files"} {
		t.Run(source, func(t *testing.T) {
			s, dir := newScheduledSeries(t, "late"), t.TempDir()
			write := func(n int) error {
				if source == "kafka" {
					return produceNumbers(t.Context(), s.client, "a", 0, n, n+1)
				}
				hidden := filepath.Join(dir, ".new")
				return errors.Join(os.WriteFile(hidden, []byte(strconv.Itoa(n)), 0o600), os.Rename(hidden, filepath.Join(dir, fmt.Sprintf("%06d", n))))
			}
			var mu sync.Mutex
			written := 0
			writeNext := func(n int64) (int64, error) {
				mu.Lock()
				defer mu.Unlock()
				written++
				return n, write(written - 1)
			}
			for range 50 {
				_, err := writeNext(0)
				expect.NoError(t, err)
			}
			read := func(j *stream.Job) numbers {
				if source == "kafka" {
					return stream.From(j, "in", s.topic("a"))
				}
				return stream.From(j, "in", file.Source(dir, file.JSONLines[int64](), file.Watch(time.Millisecond)))
			}
			for range 2 {
				before := written
				s.run(func(j *stream.Job) numbers { return stream.TryMap(read(j), writeNext) })
				if got := slices.Sorted(slices.Values(s.out.Values())); len(got) < before || !slices.Equal(got[:before], below(before)) {
					t.Fatalf("got %v, want at least the first %d numbers", got, before)
				}
			}
			s.run(read)
			s.want(below(written))
		})
	}
}

func TestScheduledRunWaitsForATransactionThatWasOpenAtItsStart(t *testing.T) {
	s := newScheduledSeries(t, "waits for a Kafka transaction")
	producer := s.newClient(kgo.TransactionalID("open"), kgo.TransactionTimeout(5*time.Minute))
	s.put("a", 0, 0, 10)
	expect.NoError(t, producer.BeginTransaction())
	expect.NoError(t, produceNumbers(t.Context(), producer, "a", 0, 100, 110))
	s.put("a", 0, 10, 20)
	h := s.start(t.Context(), func(j *stream.Job) numbers { return stream.From(j, "a", s.topic("a")) }, untilCaughtUp)
	jobtest.Await(t, "the run warns", func() bool { return s.log.Load() > 0 })
	expect.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	expect.NoError(t, h.Wait())
	s.want(below(20))
}

// hourReminder emits each key from a processing-time timer, after the number of hours that its record gives.
type hourReminder struct{ timers state.Timers }

func (r hourReminder) Process(_ *stream.Ctx[int64, int64], hours int64) error {
	return r.timers.Set(time.Now().Add(time.Duration(hours)*time.Hour - time.Second))
}

func (hourReminder) OnTimer(ctx *stream.Ctx[int64, int64], _ time.Time) error {
	ctx.Emit(ctx.Key())
	return nil
}

func TestScheduledRunFiresOnlyTheTimersThatAreDue(t *testing.T) {
	s := newScheduledSeries(t, "late")
	s.put("a", 0, 0, 2)
	s.run(func(j *stream.Job) numbers {
		return stream.Process(byLastDigit(stream.From(j, "a", s.topic("a"))), "remind", func(r *state.Registry) hourReminder {
			return hourReminder{state.ProcessingTimers(r)}
		})
	})
	s.want([]int64{0})
}

// Fencing needs every record of the ledger, of which a run adds four. A start reads only the last few.
func TestScheduledRunsLeaveOnlyTheirLedgerRecords(t *testing.T) {
	s := newScheduledSeries(t, "late")
	var counts []int
	for i := range 12 {
		s.put("a", 0, i, i+1)
		s.run(func(j *stream.Job) numbers { return stream.From(j, "a", s.topic("a")) }, runner.WithParallelism(1))
		entries := 0
		expect.NoError(t, filepath.WalkDir(s.dir, func(string, fs.DirEntry, error) error { entries++; return nil }))
		counts = append(counts, entries-4*(i+1))
	}
	s.want(below(12))
	if counts[11] > counts[3]+3 { // The three retained snapshots may differ by a file each.
		t.Errorf("beside the ledger, the directory has these numbers of entries after each run: %v", counts)
	}
}

func TestFinishedJobWithUntilLatestNamesTheFlag(t *testing.T) {
	s := newScheduledSeries(t, "--until-caught-up")
	for i := range 2 {
		s.put("a", 0, i*10, (i+1)*10)
		h := s.start(t.Context(), func(j *stream.Job) numbers { return stream.From(j, "a", s.topic("a", kafka.Until(kafka.Latest()))) })
		expect.NoError(t, h.Wait())
		if got := s.log.Load(); got != int64(i) {
			t.Errorf("start %d: got %d warnings", i+1, got)
		}
	}
	s.want(below(10))
	s.run(func(j *stream.Job) numbers { return stream.From(j, "a", s.topic("a")) }, runner.WithFresh())
	s.want(slices.Sorted(slices.Values(append(below(10), below(20)...))))
}

func TestScheduledRunIsRefusedWithTheReason(t *testing.T) {
	s := newScheduledSeries(t, "late")
	endless := datagen.Source(-1, func(int64) int64 { return 0 })
	run := func(read func(*stream.Job) numbers, opts ...runner.Option) error {
		return runner.Run(t.Context(), "refused", func(j *stream.Job) { stream.To(read(j), "out", collect.New[int64]()) }, append(opts, untilCaughtUp)...)
	}
	dir := runner.WithOption("execution.checkpointing.dir", s.dir)
	expect.Error(t, run(func(j *stream.Job) numbers { return stream.From(j, "a", endless) }, dir), `source "a" is unbounded`, "BacklogReporter")
	expect.Error(t, run(func(j *stream.Job) numbers { return stream.From(j, "a", s.topic("a")) }), "set --checkpoint-dir")
	expect.NoError(t, run(func(j *stream.Job) numbers { return stream.FromSlice(j, "a", below(3)) }))
}
