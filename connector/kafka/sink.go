package kafka

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
)

// TopicSink writes to topics. It implements connector.Sink.
type TopicSink[T any] struct {
	config sinkConfig
	// A sink has either fn, or values and optionally key and tombstone.
	fn        Encoder[T]
	values    codec.Codec[T]
	key       func(T) []byte
	tombstone func(T) bool
}

// SinkOption is an option of sinks. ClientOptions are SinkOptions, too.
type SinkOption interface{ sink(*sinkConfig) }

type sinkOption func(*sinkConfig)

func (o sinkOption) sink(c *sinkConfig) { o(c) }

type sinkConfig struct {
	client
	topic    string
	delivery connector.Delivery
	prefix   string
	timeout  time.Duration
	witness  bool
	// skipUnwritable is also true with a deadLetterTopic.
	skipUnwritable  bool
	deadLetterTopic string
}

// defaultTransactionTimeout is the largest that brokers allow by default.
const defaultTransactionTimeout = 15 * time.Minute

// Sink writes the values to a topic by a codec, without keys, with the event
// time as Kafka timestamp (mind that topics delete records older than their
// retention time, by that timestamp). The topic must exist. Delivery is at-least-once
// unless an option says otherwise: what was written before a checkpoint has
// arrived when the checkpoint completes.
//
// A value that is encoded as zero bytes is written as an empty value. Only a nil byte
// slice that is encoded as zero bytes, as by codec.Bytes, is written as a tombstone; see
// TombstoneIf for other types. If the topic would refuse the event time as too far from
// the present, the record gets the time of writing and the header HeaderEventTime.
func Sink[T any](topic string, values codec.Codec[T], opts ...SinkOption) *TopicSink[T] {
	return KeyedSink(topic, nil, values, opts...)
}

// KeyedSink is Sink with a key per record, which decides about the partition.
// A nil key is none. The bytes of a key are not copied: they must stay unchanged
// until the record is acknowledged, so key must not return memory that is used
// again.
func KeyedSink[T any](topic string, key func(T) []byte, values codec.Codec[T], opts ...SinkOption) *TopicSink[T] {
	s := &TopicSink[T]{config: newSinkConfig(topic, opts), key: key, values: values}
	if values == nil {
		s.config.err = invalid("kafka sink: a codec is needed")
	}
	if topic == "" {
		s.config.err = invalid("kafka sink: no topic")
	}
	return s
}

// SinkFunc writes the records that a function makes. Topic is the topic of
// records whose encoder sets none; it may be empty if all set one.
func SinkFunc[T any](topic string, fn Encoder[T], opts ...SinkOption) *TopicSink[T] {
	s := &TopicSink[T]{config: newSinkConfig(topic, opts), fn: fn}
	if fn == nil {
		s.config.err = invalid("kafka sink: an encoder is needed")
	}
	return s
}

// TombstoneIf returns a copy of a KeyedSink that writes a tombstone for each element for
// which deleted returns true. A tombstone has the element's key and a nil value, and
// deletes the key from a compacted topic. The codec is not called for these elements.
//
// A Sink has no keys, and the encoder of a SinkFunc leaves the value nil instead. With
// these sinks, TombstoneIf ends the job at its start.
func (s *TopicSink[T]) TombstoneIf(deleted func(T) bool) *TopicSink[T] {
	changed := *s
	changed.tombstone = deleted
	if s.key == nil {
		changed.config.err = invalid("kafka sink: TombstoneIf needs a sink with keys; use kafka.KeyedSink")
	}
	return &changed
}

// withContext returns the sink with its codec bound to the context of a subtask.
func (s *TopicSink[T]) withContext(ctx connector.SinkContext) *TopicSink[T] {
	b, ok := s.values.(codec.ContextBinder[T])
	if !ok {
		return s
	}
	bound := *s
	bound.values = b.WithContext(ctx.Context())
	return &bound
}

// encode returns the encoder of one subtask.
func (s *TopicSink[T]) encode() encode[T] {
	topic, printFailures := s.config.topic, s.config.deadLetterTopic != ""
	if s.fn != nil {
		return &recordEncoder[T]{topic: topic, fn: s.fn, printFailures: printFailures}
	}
	return &valueEncoder[T]{topic: topic, key: s.key, values: s.values, tombstone: s.tombstone, printFailures: printFailures}
}

func newSinkConfig(topic string, opts []SinkOption) sinkConfig {
	c := sinkConfig{client: newClientConfig(), topic: topic, delivery: connector.AtLeastOnce, timeout: defaultTransactionTimeout}
	for _, o := range opts {
		o.sink(&c)
	}
	return c
}

// NoGuarantee writes without waiting for anything at checkpoints: a failure
// may lose and repeat records.
func NoGuarantee() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.delivery = connector.None })
}

// AtLeastOnce waits at each checkpoint until all that was written has arrived.
// It is the default.
func AtLeastOnce() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.delivery = connector.AtLeastOnce })
}

// ExactlyOnce writes in transactions: one per subtask and checkpoint,
// committed when the checkpoint is complete. Readers must read committed
// records only, and see a record after up to two checkpoint intervals. The
// prefix begins the transactional ids, unchanged; it matters for ACLs and for people who
// look at them, for Weir keeps jobs apart by itself.
func ExactlyOnce(prefix string) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.delivery, c.prefix = connector.ExactlyOnce, prefix
		if prefix == "" {
			c.err = invalid("kafka sink: ExactlyOnce needs a prefix for transactional ids")
		}
	})
}

// TransactionTimeout is how long after its first record a transaction may be
// committed. It must exceed the checkpoint interval, the checkpoint's duration
// and the longest time the job may be down: what a checkpoint holds is lost
// when the brokers abort it. It must not exceed the brokers'
// transaction.max.timeout.ms. Default 15 min, the most that brokers allow by
// default.
func TransactionTimeout(d time.Duration) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.timeout = d
		if d < time.Millisecond {
			c.err = invalid(fmt.Sprintf("kafka sink: transaction timeout of %v", d))
		}
	})
}

// Delivery returns what the options chose.
func (s *TopicSink[T]) Delivery() connector.Delivery { return s.config.delivery }

// CommittableCodec encodes committables.
func (s *TopicSink[T]) CommittableCodec() codec.Codec[twophase.Committable[Transaction]] {
	return s.transactions().CommittableCodec()
}

// NewWriter makes the writer of one subtask. It waits for the brokers, up to
// the StartTimeout, and checks their version, the topics and the transaction timeout.
func (s *TopicSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, twophase.Committable[Transaction]], error) {
	if s.config.err != nil {
		return nil, s.config.err
	}
	if s.config.delivery == connector.ExactlyOnce {
		return s.transactions().NewWriter(ctx)
	}
	return newWriter(ctx, &s.config, s.withContext(ctx).encode())
}

// NewCommitter makes the committer; there is none but for ExactlyOnce.
func (s *TopicSink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[twophase.Committable[Transaction]], error) {
	if s.config.err != nil {
		return nil, s.config.err
	}
	if s.config.delivery != connector.ExactlyOnce {
		return nil, nil
	}
	return s.transactions().NewCommitter(ctx)
}

func (s *TopicSink[T]) transactions() connector.Sink[T, twophase.Committable[Transaction]] {
	return twophase.Sink(protocol[T]{s}, twophase.Pooled())
}

// protocol is the sink as a two-phase-commit sink.
type protocol[T any] struct{ sink *TopicSink[T] }

func (p protocol[T]) HandleCodec() codec.Codec[Transaction] { return transactionCodec{} }

func (p protocol[T]) NewParticipant(ctx connector.SinkContext) (twophase.Participant[T, Transaction], error) {
	return newParticipant(ctx, &p.sink.config, p.sink.withContext(ctx).encode())
}

func (p protocol[T]) NewCoordinator(ctx connector.CommitterContext) (twophase.Coordinator[Transaction], error) {
	return newCoordinator(ctx, &p.sink.config)
}
