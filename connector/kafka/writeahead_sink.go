package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/contract/ability"
)

const (
	defaultMarkerTopic = "weir-markers"
	// defaultTransactionBytes keeps a transaction that publishes from a log far below its timeout.
	defaultTransactionBytes = 64 << 20
)

// WriteAheadSink writes to topics exactly once through a write-ahead log; see
// [TopicSink.WriteAhead]. It implements connector.Sink.
type WriteAheadSink[T any] struct {
	abilities
	topics TopicSink[T]
	log    *writeahead.Sink[*kgo.Record]
}

// WriteAhead returns an exactly-once sink whose transactions stay open only while it publishes them. The sink
// stores its records in the job's checkpoint storage. When their checkpoint is complete, one
// producer publishes them in a short transaction, together with a marker in the [MarkerTopic].
// Consumers must use the read_committed isolation level.
//
// The transactional id begins with prefix and a dot, as with [ExactlyOnce]. Change the prefix only
// while the job is suspended, because the id is what fences earlier processes of the job.
//
// A transaction holds at most 64 MiB of the log. Pass [writeahead.MaxBatchBytes] to change that
// limit, and [writeahead.MaxBacklog] or [writeahead.SegmentBytes] to tune the log. Dead letters
// need [DeadLetterTopic], not writeahead.DeadLetter.
//
// Each record is checked against its topic when it is stored, and again when it is published. A
// record that cannot be written causes a [*connector.RecordError], unless the sink has
// [SkipUnwritable] or DeadLetterTopic. A sink that has ExactlyOnce, [TwoPhase], [AtLeastOnce], [NoGuarantee] or
// [Witness] ends the job at its start.
func (s *TopicSink[T]) WriteAhead(prefix string, opts ...writeahead.Option) *WriteAheadSink[T] {
	w := &WriteAheadSink[T]{topics: *s}
	w.log = newLogSink(&w.topics.config, prefix, opts)
	declared := ability.Declare(w, ability.Private{RecordUse: ability.OnlyEncodes, Warnings: ability.Of(w.log).Warnings})
	w.abilities = ability.WithWrites(ability.WithKeyOrder(declared, ability.NeedsKeyOrder(s)), ability.WritesOf(s))
	return w
}

// newLogSink completes c for write-ahead delivery and returns the sink of its encoded records.
func newLogSink(c *sinkConfig, prefix string, opts []writeahead.Option) *writeahead.Sink[*kgo.Record] {
	c.writeAhead, c.prefix = true, prefix
	open := func(ctx context.Context, committer connector.CommitterContext) (writeahead.Publisher[*kgo.Record], error) {
		return openPublisher(ctx, committer, c)
	}
	return writeahead.New(logRecordCodec{}, open, slices.Concat([]writeahead.Option{writeahead.MaxBatchBytes(defaultTransactionBytes)}, opts)...)
}

// MarkerTopic sets the topic in which a sink with [ExactlyOnce] or [TopicSink.WriteAhead] records what it has
// published. The default is "weir-markers". Any number of jobs can share the topic. The sink creates
// the topic if it does not exist; an existing topic must have cleanup.policy=compact. With
// another delivery, the option ends the job at its start.
func MarkerTopic(name string) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.markerTopic = name
		if name == "" {
			c.Err = invalid("kafka sink: kafka.MarkerTopic needs a topic name")
		}
	})
}

// Delivery returns [connector.ExactlyOnce].
func (s *WriteAheadSink[T]) Delivery() connector.Delivery { return connector.ExactlyOnce }

// CommittableCodec returns the codec that stores committables in snapshots.
func (s *WriteAheadSink[T]) CommittableCodec() codec.Codec[writeahead.Committable] {
	return s.log.CommittableCodec()
}

// NewWriter creates the writer of one subtask. It waits for the brokers, up to the StartTimeout,
// and checks their version and the topics.
func (s *WriteAheadSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, writeahead.Committable], error) {
	if err := s.topics.config.check(); err != nil {
		return nil, err
	}
	w, err := openLogWriter(ctx, &s.topics.config, newEncoder(ctx.Context(), &s.topics), s.log)
	if err != nil {
		return nil, err
	}
	return &typedLogWriter[T]{w}, nil
}

// NewCommitter creates the committer, which connects at its first use. It then checks the
// transaction timeout and the marker topic.
func (s *WriteAheadSink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[writeahead.Committable], error) {
	if err := s.topics.config.check(); err != nil {
		return nil, err
	}
	s.topics.config.BeginAttempt(ctx.Logger())
	return s.log.NewCommitter(ctx)
}
