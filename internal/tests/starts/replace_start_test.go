//go:build long

package starts

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// The records of these tests are numbers. old precedes the start of a job, and probe shows that the job is reading.
const (
	old   = -2
	probe = -1
)

// put writes to one partition, so that the job reads the values in order.
func (c *cluster) put(values ...int) {
	for _, v := range values {
		r := &kgo.Record{Topic: c.In, Value: fmt.Append(nil, v)}
		expect.NoError(c.t, c.client.ProduceSync(c.t.Context(), r).FirstErr())
	}
}

// copier is a job that copies its input.
type copier struct {
	*runner.Handle
	t   *testing.T
	out *collect.Sink[int]
	log jobLog
	// The record 99 fails the job once, after a call of beforeFailure, unless that is nil.
	beforeFailure func()
	failed        atomic.Bool
	probed, ended atomic.Bool
}

type minuteInput func(*stream.Job) stream.Stream[int]

func fromTopic(id string, source *kafka.TopicSource[int]) minuteInput {
	return func(j *stream.Job) stream.Stream[int] { return stream.From(j, id, source) }
}

func newCopier(t *testing.T) *copier { return &copier{t: t, out: collect.New[int]()} }

func (c *copier) start(in minuteInput, opts ...runner.Option) *copier {
	c.t.Helper()
	build := func(j *stream.Job) { stream.To(stream.TryMap(in(j), c.check), "out", c.out) }
	log := slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	h, err := runner.Start(c.t.Context(), "job", build, append([]runner.Option{
		runner.WithParallelism(2), runner.WithLogger(log), runner.WithOption("restart-strategy.type", "fixed-delay"),
		runner.WithOption("restart-strategy.fixed-delay.delay", "1 ms"),
	}, opts...)...)
	expect.NoError(c.t, err)
	c.t.Cleanup(func() { <-h.Done() })
	c.Handle = h
	return c
}

func (c *copier) check(n int) (int, error) {
	switch {
	case n == probe:
		c.probed.Store(true)
	case n == 109:
		c.ended.Store(true)
	case n == 99 && !c.failed.Swap(true):
		if c.beforeFailure != nil {
			c.beforeFailure()
		}
		return 0, errors.New("a service is unavailable for a moment")
	}
	return n, nil
}

func (c *copier) awaitReading(in *cluster) {
	c.t.Helper()
	await(c.t, "a probe", func() bool {
		in.put(probe)
		return c.probed.Load()
	})
}

func (c *copier) wantLog(part string, times int) {
	c.t.Helper()
	if got := strings.Count(c.log.String(), part); got != times {
		c.t.Errorf("the log has %q %d times, want %d:\n%s", part, got, times, &c.log)
	}
}

// stop returns the output without the probes.
func (c *copier) stop() []int {
	c.t.Helper()
	expect.NoError(c.t, c.Stop(c.t.Context()))
	return slices.DeleteFunc(c.out.Values(), func(n int) bool { return n == probe })
}

func numbers(from, to int) (all []int) {
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

var failsAsAWhole = runner.WithOption("jobmanager.execution.failover-strategy", "full")

func TestFailureBeforeTheFirstCheckpointLosesNothingAfterLatest(t *testing.T) {
	t.Parallel()
	for _, failover := range []string{"full", "region"} {
		t.Run(failover, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kafkatest.Start(t).Addr())
			c.start = kafka.Latest()
			c.put(old)
			j := &copier{t: t, out: collect.NewExactlyOnce[int]()}
			j.start(fromTopic("in", c.source()), append(rarely(), checkpointsIn(c.dir),
				runner.WithOption("jobmanager.execution.failover-strategy", failover))...)
			j.awaitReading(c)
			c.put(numbers(0, 100)...)
			await(t, "the restart", func() bool { return j.Status().Restarts > 0 })
			c.put(numbers(100, 110)...)
			await(t, "the last record", j.ended.Load)
			if got := j.stop(); !slices.Equal(got, numbers(0, 110)) {
				t.Errorf("the output is %v, want the 110 records that were written while the job ran", got)
			}
		})
	}
}

func TestRestartWithoutCheckpointsKeepsTheStartAndAnotherRunDoesNot(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]kafka.Position{
		"latest": kafka.Latest(), "time": kafka.Timestamp(time.Now().Add(time.Hour)),
		"group": kafka.Committed("other", kafka.Latest()), "hybrid": kafka.Latest(), "region": kafka.Latest(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, kafkatest.Start(t).Addr())
			c.start = start
			c.put(old)
			in, opts := fromTopic("in", c.source()), []runner.Option{failsAsAWhole}
			switch name {
			case "hybrid":
				chain := hybrid.Then(hybrid.New(c.source(kafka.Until(kafka.Earliest()))), c.source())
				in = func(j *stream.Job) stream.Stream[int] { return stream.From(j, "in", chain) }
			case "region":
				opts = nil
			}
			j := newCopier(t).start(in, opts...)
			j.awaitReading(c)
			c.put(99)
			await(t, "the record that has failed", func() bool { return slices.Contains(j.out.Values(), 99) })
			if got := j.stop(); !slices.Equal(got, []int{99}) {
				t.Errorf("the output is %v, want only 99", got)
			}
			again := newCopier(t).start(in, opts...)
			again.awaitReading(c)
			if got := again.stop(); len(got) > 0 {
				t.Errorf("another run has read %v", got)
			}
		})
	}
}

func TestRestartSurvivesTheDeletionOfItsStart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	c.start = kafka.Latest()
	j := newCopier(t)
	j.beforeFailure = func() {
		ends, err := c.admin.ListEndOffsets(t.Context(), c.In)
		if err == nil {
			_, err = c.admin.DeleteRecords(t.Context(), kadm.Offsets{c.In: {0: {At: ends[c.In][0].Offset - 1}}})
		}
		if err != nil {
			t.Error(err)
		}
	}
	j.start(fromTopic("in", c.source()), failsAsAWhole).awaitReading(c)
	c.put(99)
	await(t, "the record that has failed", func() bool { return slices.Contains(j.out.Values(), 99) })
	j.stop()
	j.log.want(t, "kafka has deleted the records at which the job started", c.In+"[0]")
}

func TestRequiredStateRefusesAnEmptyStart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kafkatest.Start(t).Addr())
	in, required := fromTopic("in", c.source()), runner.WithOption("execution.state-recovery.required", "true")
	wantRefusal := func() {
		t.Helper()
		records, _ := filepath.Glob(filepath.Join(c.dir, "job", "ledger", "*"))
		j := newCopier(t).start(in, checkpointsIn(c.dir), required)
		if err := j.Wait(); err == nil || !strings.Contains(err.Error(), "there is no snapshot to resume from") {
			t.Fatalf("the start ended with %v", err)
		}
		if now, _ := filepath.Glob(filepath.Join(c.dir, "job", "ledger", "*")); !slices.Equal(now, records) {
			t.Errorf("the refused start has changed the ledger from %v to %v", records, now)
		}
	}
	wantRefusal()

	dry := newCopier(t).start(in, required, runner.WithOption("execution.dry-run.dir", t.TempDir()))
	dry.awaitReading(c)
	dry.stop()

	// The restart finds no snapshot either.
	c.put(99)
	fresh := newCopier(t).start(in, checkpointsIn(c.dir), required, runner.WithFresh(), failsAsAWhole)
	await(t, "the restart", func() bool { return slices.Contains(fresh.out.Values(), 99) })
	fresh.stop()
	c.put(109)
	resumed := newCopier(t).start(in, checkpointsIn(c.dir), required)
	await(t, "the new record", resumed.ended.Load)
	if got := resumed.stop(); !slices.Equal(got, []int{109}) {
		t.Errorf("the resumed job has read %v", got)
	}

	expect.NoError(t, os.RemoveAll(filepath.Join(c.dir, "job")))
	wantRefusal()
}

func TestPatternOnAnotherClusterWarns(t *testing.T) {
	t.Parallel()
	const warning = "this may be another cluster"
	c, mirror := newCluster(t, kafkatest.Start(t).Addr()), newCluster(t, kafkatest.Start(t).Addr())
	mirror.In = c.In
	_, err := mirror.admin.CreateTopic(t.Context(), 2, 1, nil, c.In)
	expect.NoError(t, err)
	c.put(1, 2)
	mirror.put(1, 2, 3)
	run := func(on *cluster, id string, warnings int, want []int, opts ...runner.Option) {
		t.Helper()
		source := kafka.Source("", codec.JSON[int](), kafka.Brokers(on.Broker), kafka.StartAt(on.start),
			kafka.Pattern(c.In))
		j := newCopier(t).start(fromTopic(id, source), append(opts, checkpointsIn(c.dir))...)
		j.awaitReading(on)
		if got := j.stop(); !slices.Equal(got, want) {
			t.Errorf("the job has read %v, want %v", got, want)
		}
		j.wantLog(warning, warnings)
	}
	run(c, "in", 0, []int{1, 2})
	before, _ := filepath.Glob(filepath.Join(c.dir, "job", "chk-*"))
	run(mirror, "in", 1, []int{1, 2, 3})

	offsets := kadm.Offsets{}
	offsets.AddOffset(c.In, 0, 2, -1)
	offsets.AddOffset(c.In, 1, 0, -1)
	expect.NoError(t, mirror.admin.CommitAllOffsets(t.Context(), "g", offsets))
	mirror.start = kafka.Committed("g")
	run(mirror, "mirror", 0, []int{3}, runner.WithOption("execution.state-recovery.path", before[0]),
		runner.WithRewind(), runner.WithOption("execution.state-recovery.ignore-unclaimed-state", "true"))
}
