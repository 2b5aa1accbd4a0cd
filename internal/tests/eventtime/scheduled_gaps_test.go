//go:build long

package eventtime

// These tests cover what can happen between two scheduled runs, or end one early.

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func (s *scheduledSeries) wantWarnings(n int64) {
	s.Helper()
	if got := s.log.Swap(0); got != n {
		s.Errorf("got %d warnings with %q, want %d", got, s.log.text, n)
	}
}

// keyedSink writes to the topic b.
func (s *scheduledSeries) keyedSink(opts ...kafka.SinkOption) *kafka.TopicSink[int64] {
	key := func(n int64) []byte { return fmt.Append(nil, n%priceKeys) }
	return kafka.KeyedSink("b", key, codec.JSON[int64](), append(opts, kafka.Brokers(s.broker.Addr()))...)
}

func TestInterruptedRunIsNoSuccess(t *testing.T) {
	s := newScheduledSeries(t, "interrupted")
	limit, lenient := ratelimit.PerSecond(1), runner.WithOption("execution.fail-if-interrupted", "false")
	build := func(j *stream.Job) numbers { return stream.From(j, "a", ratelimit.Limit(s.topic("a"), limit)) }
	interrupt := func(opts ...runner.Option) error {
		before := s.out.Len()
		h := s.start(t.Context(), build, opts...)
		jobtest.Await(t, "a record is committed", func() bool { return s.out.Len() > before })
		return h.Stop(t.Context())
	}
	s.put("a", 0, 0, 1000)
	expect.NoError(t, interrupt())
	expect.NoError(t, interrupt(untilCaughtUp, lenient))
	expect.Error(t, interrupt(untilCaughtUp), "before it had caught up")
	expect.NoError(t, limit.Set(1e6))
	s.run(build)
	s.want(below(1000))
	s.wantWarnings(0)
}

func TestScheduledRunReadsARecreatedTopicOfAPattern(t *testing.T) {
	s := newScheduledSeries(t, "")
	build := func(j *stream.Job) numbers {
		return stream.From(j, "in", s.topic("", kafka.Pattern("[ab]")), inOrder)
	}
	s.put("a", 0, 0, 100)
	s.run(build)
	for i, partitions := range []int{3, 1} {
		_, err := kadm.NewClient(s.client).DeleteTopic(t.Context(), "a")
		expect.NoError(t, err)
		s.broker.CreateTopic("a", partitions)
		s.client = s.newClient()
		s.put("a", 0, 100+50*i, 125+50*i)
		s.put("a", int32(partitions-1), 125+50*i, 150+50*i)
		for range 2 {
			s.run(build, runner.WithParallelism(1+3*i))
			s.want(below(150 + 50*i))
		}
	}
}

// The partition 1 stays quiet, so the watermark shows nothing.
func TestDedupeForgetsOnceATopicIsRead(t *testing.T) {
	s := newScheduledSeries(t, "")
	h := s.start(t.Context(), func(j *stream.Job) numbers {
		return stream.Dedupe(byLastDigit(stream.From(j, "a", s.topic("a"), inOrder)), "dedupe", time.Millisecond)
	})
	jobtest.Await(t, "a key passes again", func() bool {
		s.put("a", 0, 1, 2)
		return s.out.Len() > 1
	})
	expect.NoError(t, h.Stop(t.Context()))
}

// The test follows "Move to a mirrored cluster" in docs/reference/kafka.md.
func TestMoveToAMirroredCluster(t *testing.T) {
	s := newScheduledSeries(t, "")
	reading := func(id string, opts ...kafka.SourceOption) func(*stream.Job) numbers {
		return func(j *stream.Job) numbers {
			in := stream.From(j, id, s.topic("a", append(opts, kafka.Group("job"))...))
			ones := stream.KeyBy(stream.Map(in, func(int64) int64 { return 1 }), func(int64) int64 { return 0 })
			counts := stream.Reduce(ones, "count", func(a, b int64) int64 { return a + b })
			stream.To(counts, id+"-transactions", s.keyedSink(kafka.ExactlyOnce("transactions")))
			stream.To(counts, id+"-log", s.keyedSink().WriteAhead("log"))
			return counts
		}
	}
	s.put("a", 0, 0, 100)
	s.run(reading("old"))
	committed, err := kadm.NewClient(s.client).FetchOffsets(t.Context(), "job")
	expect.NoError(t, err)

	s.broker = kafkatest.Start(t)
	s.broker.CreateTopic("a", 2)
	s.broker.CreateTopic("b", 2)
	s.client = s.newClient()
	s.put("a", 0, 0, 150)
	expect.NoError(t, kadm.NewClient(s.client).CommitAllOffsets(t.Context(), "job", committed.Offsets()))
	s.run(reading("new", kafka.StartAt(kafka.Committed("job"))), runner.WithAllowNonRestoredState())
	s.want(below(151)[1:])
	if got := len(s.broker.Read("b")); got != 2*50 {
		t.Errorf("the two sinks have written %d records to the mirror, want 100", got)
	}
}
