//go:build long

package eventtime

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A record is its event time in seconds.
func timeOf(n int64) time.Time { return time.Unix(n, 0) }

func correctedTimeOf(n int64) time.Time { return time.Unix(n, 0) }

var inOrder = watermark.Monotonous(timeOf)

type source = connector.Source[int64, kafka.Split, kafka.Enumeration]

type fixture struct {
	*testing.T
	ctx    context.Context
	broker *kafkatest.Broker
	client *kgo.Client
	dir    string
	// read receives the records of all sources, and out the results.
	read, out *collect.Sink[int64]
}

// newFixture creates the topics a, b and c.
func newFixture(t *testing.T, partitions int) *fixture {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, broker: kafkatest.Start(t), dir: t.TempDir(), read: collect.New[int64](), out: collect.New[int64]()}
	for _, topic := range []string{"a", "b", "c"} {
		f.broker.CreateTopic(topic, partitions)
	}
	var err error
	f.client, err = kgo.NewClient(kgo.SeedBrokers(f.broker.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	f.must(err)
	t.Cleanup(f.client.Close)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) put(topic string, partition int32, times ...int64) {
	f.Helper()
	for _, n := range times {
		f.must(f.client.ProduceSync(f.ctx, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, n)}).FirstErr())
	}
}

func (f *fixture) topic(name string, opts ...kafka.SourceOption) *kafka.TopicSource[int64] {
	return kafka.Source(name, codec.JSON[int64](), append(opts, kafka.Brokers(f.broker.Addr()))...)
}

func (f *fixture) from(j *stream.Job, id string, s source, w watermark.Strategy[int64]) stream.Stream[int64] {
	records := stream.From(j, id, s, w)
	stream.To(records, "read-"+id, f.read)
	return records
}

func oneKey(int64) int64 { return 0 }

// seconds emits the sum of each window of a second.
func seconds(s stream.Stream[int64]) stream.Stream[int64] {
	return stream.Aggregate(stream.KeyBy(s, oneKey), "seconds", window.Tumbling(time.Second), agg.Sum(func(n int64) int64 { return n }),
		func(_ int64, _ window.Span, sum int64) int64 { return sum })
}

func (f *fixture) start(parallelism int, build func(*stream.Job) stream.Stream[int64], opts ...runner.Option) *runner.Handle {
	f.Helper()
	h, err := runner.Start(f.ctx, "time", func(j *stream.Job) {
		j.Parallelism(parallelism)
		j.Checkpoints(checkpoint.Options{Dir: f.dir, Interval: time.Hour})
		stream.To(build(j), "out", f.out)
	}, opts...)
	f.must(err)
	f.Cleanup(func() { h.Cancel(); _ = h.Wait() })
	return h
}

// settle waits until the job has read n records in all its runs, and takes a checkpoint.
func (f *fixture) settle(h *runner.Handle, n int) {
	f.Helper()
	f.must(f.read.Wait(f.ctx, n))
	_, err := h.Checkpoint(f.ctx)
	f.must(err)
}

func (f *fixture) want(results ...int64) {
	f.Helper()
	err := f.out.Wait(f.ctx, len(results))
	if got := f.out.Values(); !slices.Equal(got, results) {
		f.Fatalf("got the results %v, want %v; error: %v", got, results, err)
	}
}

func TestJoinContinuesAfterRestartsWhenOneInputIsCaughtUp(t *testing.T) {
	f := newFixture(t, 1)
	build := func(j *stream.Job) stream.Stream[int64] {
		both := stream.Connect(stream.KeyBy(f.from(j, "a", f.topic("a"), inOrder), oneKey), stream.KeyBy(f.from(j, "b", f.topic("b"), inOrder), oneKey))
		return stream.TemporalJoin(both, "join", time.Hour, func(order, _ int64) int64 { return order })
	}
	f.put("b", 0, 1, 1000)
	var joined []int64
	for round, parallelism := range []int{1, 1, 16, 3} {
		at := int64(100 * (round + 1))
		f.put("a", 0, at)
		h := f.start(parallelism, build)
		f.want(joined...)
		joined = append(joined, at)
		f.settle(h, 3+round)
		h.Cancel()
		<-h.Done()
		// The snapshot of this run may precede the first discovery.
		h = f.start(parallelism, build)
		f.must(h.WaitRunning(f.ctx))
		f.must(h.Stop(f.ctx))
	}
}

func TestIdlePartitionReleasesWindowsAfterARestart(t *testing.T) {
	f := newFixture(t, 2)
	build := func(j *stream.Job) stream.Stream[int64] {
		return seconds(f.from(j, "a", f.topic("a"), inOrder.Idle(2*time.Second)))
	}
	f.put("a", 0, 100)
	f.put("a", 1, 300, 500)
	h := f.start(1, build)
	f.settle(h, 3)
	f.must(h.Stop(f.ctx))
	f.start(2, build)
	f.want(100, 300)
}

// skipping restores each partition one record further.
type skipping struct{ *kafka.TopicSource[int64] }

type skippingEnumerator struct {
	connector.Enumerator[kafka.Split, kafka.Enumeration]
}

func (s skipping) NewEnumerator(ctx connector.EnumeratorContext[kafka.Split], restored *kafka.Enumeration) (connector.Enumerator[kafka.Split, kafka.Enumeration], error) {
	e, err := s.TopicSource.NewEnumerator(ctx, restored)
	return skippingEnumerator{e}, err
}

func (e skippingEnumerator) AddSplitsBack(splits []kafka.Split, subtask int) error {
	splits[0].Next++
	return e.Enumerator.AddSplitsBack(splits, subtask)
}

// Source b is far ahead of source a at the restart. Afterwards a passes 300, and b gets a record of that time.
func TestRecordsBehindADiscardedWatermarkCount(t *testing.T) {
	year2099 := time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	for _, change := range []string{"bound", "timestamps", "added source", "removed source", "added topic", "position", "future"} {
		t.Run(change, func(t *testing.T) {
			f := newFixture(t, 1)
			b := source(f.topic("b"))
			strategy := inOrder
			third := change == "removed source"
			lateTopic := "b"
			build := func(j *stream.Job) stream.Stream[int64] {
				if third {
					f.from(j, "c", f.topic("c"), inOrder)
				}
				return seconds(stream.Union(f.from(j, "a", f.topic("a"), inOrder), f.from(j, "b", b, strategy)))
			}
			f.put("a", 0, 100)
			f.put("b", 0, map[bool]int64{false: 1000, true: year2099}[change == "future"])
			h := f.start(1, build)
			f.settle(h, 2)
			f.must(h.Stop(f.ctx))
			switch change {
			case "bound":
				strategy = watermark.Bounded(time.Minute, timeOf)
			case "timestamps":
				strategy = watermark.Monotonous(correctedTimeOf)
			case "added source", "removed source":
				third = !third
			case "added topic":
				b, lateTopic = f.topic("b", kafka.Topics("c")), "c"
			case "position":
				b = skipping{f.topic("b")}
				f.put("b", 0, 1)
			}
			h = f.start(1, build, runner.WithAllowNonRestoredState())
			f.put("a", 0, 400, 500)
			f.settle(h, 4)
			f.put(lateTopic, 0, 300, 2000)
			f.want(100, 300, 400)
		})
	}
}

func TestADrainStoresNoWatermarks(t *testing.T) {
	f := newFixture(t, 1)
	build := func(j *stream.Job) stream.Stream[int64] { return seconds(f.from(j, "a", f.topic("a"), inOrder)) }
	f.put("a", 0, 1000)
	h := f.start(1, build)
	f.settle(h, 1)
	path, err := h.DrainWithSavepoint(f.ctx, t.TempDir())
	f.must(err)
	f.dir = t.TempDir()
	f.put("a", 0, 100)
	f.settle(f.start(1, build, runner.WithRestore(path)), 2)
	f.put("a", 0, 300, 400)
	f.want(1000, 100, 300)
}

func TestGoldenWatermarks(t *testing.T) {
	f := newFixture(t, 1)
	paused, never := jobtest.NewGate(), jobtest.NewGate()
	build := func(j *stream.Job) stream.Stream[int64] {
		ahead := []jobtest.Item[int64]{jobtest.R[int64](3, 3000), jobtest.WM[int64](9000), jobtest.Hold[int64](never)}
		behind := []jobtest.Item[int64]{jobtest.Hold[int64](paused), jobtest.WM[int64](5000), jobtest.Hold[int64](never)}
		return seconds(jobtest.Splits(j, "in", 0, ahead, behind))
	}
	path := golden.Copy(t, "testdata/v1", func() string {
		return jobtest.StopAtGate(t, local.Options{Parallelism: 1}, never, func(j *stream.Job) { stream.To(build(j), "out", f.out) })
	})
	paused.Open()
	f.start(2, build, runner.WithRestore(path))
	f.want(3)
}
