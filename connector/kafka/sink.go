package kafka

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/contract/ability"
)

// TopicSink writes to topics. It implements connector.Sink.
type TopicSink[T any] struct {
	abilities
	config sinkConfig
	// A sink has either fn, or values and optionally key and tombstone.
	fn        Encoder[T]
	values    codec.Codec[T]
	key       func(T) []byte
	tombstone func(T) bool
	// newFn, if set, creates the fn of each subtask.
	newFn func(context.Context) Encoder[T]
}

// SinkOption is an option of sinks. ClientOptions are SinkOptions, too.
type SinkOption interface{ sink(*sinkConfig) }

type sinkOption func(*sinkConfig)

func (o sinkOption) sink(c *sinkConfig) { o(c) }

type sinkConfig struct {
	client.Config
	topic    string
	delivery connector.Delivery
	prefix   string
	timeout  time.Duration
	// twoPhase is true if transactions have no copy.
	twoPhase bool
	witness  bool
	free     *freeChunks
	written  *writtenPartitions
	// skipUnwritable is also true with a deadLetterTopic.
	skipUnwritable  bool
	deadLetterTopic string
	// deliveryOption names the option that has set delivery, if any.
	deliveryOption string
	// writeAhead is true if the committer produces the records from a log, as in a WriteAheadSink.
	writeAhead bool
	// markerTopic is empty unless MarkerTopic has set it; see markers.
	markerTopic string
}

// keepsCopies reports whether the sink's writers copy their transactions, as with ExactlyOnce.
func (c *sinkConfig) keepsCopies() bool {
	return c.delivery == connector.ExactlyOnce && !c.twoPhase && !c.writeAhead
}

// markers returns the marker topic, or "" if the sink writes no markers.
func (c *sinkConfig) markers() string {
	if !c.writeAhead && !c.keepsCopies() {
		return ""
	}
	return cmp.Or(c.markerTopic, defaultMarkerTopic)
}

// check returns the error of an invalid option, or of options that contradict each other.
func (c *sinkConfig) check() error {
	switch markers := c.markers(); {
	case c.Err != nil:
		return c.Err
	case markers == "" && c.markerTopic != "":
		return invalid("kafka sink: kafka.MarkerTopic has no effect without ExactlyOnce or WriteAhead; choose one of them, or remove the option")
	case markers == "":
		return nil
	case markers == c.topic || markers == c.deadLetterTopic:
		return invalid(fmt.Sprintf("kafka sink: the marker topic %s also receives the sink's records; choose another topic with kafka.MarkerTopic", markers))
	case !c.writeAhead:
		return nil
	case c.prefix == "":
		return invalid("kafka sink: WriteAhead needs a prefix for transactional ids")
	case c.deliveryOption != "":
		return invalid(fmt.Sprintf("kafka sink: WriteAhead selects the delivery and cannot be combined with kafka.%s; remove the option", c.deliveryOption))
	case c.witness:
		return invalid("kafka sink: WriteAhead cannot be combined with kafka.Witness, because the marker proves each commit; remove the option")
	}
	return nil
}

// defaultTransactionTimeout is the largest that brokers allow by default.
const defaultTransactionTimeout = 15 * time.Minute

// Sink returns a sink that encodes elements with a codec and writes them to a topic, without keys.
// The topic must exist. Delivery is at-least-once by default: all records written before a
// checkpoint are acknowledged when the checkpoint completes.
//
// A value that is encoded as zero bytes is written as an empty value. Only a nil byte slice that is
// encoded as zero bytes, as by codec.Bytes, is written as a tombstone; see TombstoneIf for other
// types.
//
// A record's timestamp is the later of its event time and now minus half the topic's retention,
// so that the brokers do not delete the results of old events at once. If the topic would refuse
// the event time as too far ahead, the timestamp is the time of writing. A record whose timestamp
// is not its event time has the header [HeaderEventTime], which Weir's sources prefer.
func Sink[T any](topic string, values codec.Codec[T], opts ...SinkOption) *TopicSink[T] {
	return KeyedSink(topic, nil, values, opts...)
}

// KeyedSink is like Sink, but gives each record a key, which determines its partition. If key
// returns nil, the record has no key. The bytes of a key are not copied and must stay unchanged
// until the record is acknowledged, so key must not reuse a buffer.
//
// The records of a key keep their order if one subtask writes them all; see stream.KeyedTo.
func KeyedSink[T any](topic string, key func(T) []byte, values codec.Codec[T], opts ...SinkOption) *TopicSink[T] {
	s := &TopicSink[T]{config: newSinkConfig(topic, opts), key: key, values: values}
	s.abilities = ability.WithKeyOrder(s.config.declare(s), key != nil)
	if values == nil {
		s.config.Err = invalid("kafka sink: the codec is nil; pass a codec for the values")
	}
	if topic == "" {
		s.config.Err = invalid("kafka sink: no topic; pass the name of the topic to write to")
	}
	return s
}

// SinkFunc returns a sink that writes the records that fn builds. topic is the default topic of the
// records. It may be empty if fn always sets a topic.
func SinkFunc[T any](topic string, fn Encoder[T], opts ...SinkOption) *TopicSink[T] {
	s := &TopicSink[T]{config: newSinkConfig(topic, opts), fn: fn}
	s.abilities = s.config.declare(s)
	if fn == nil {
		s.config.Err = invalid("kafka sink: the encoder is nil; pass a function to kafka.SinkFunc")
	}
	return s
}

// TombstoneIf returns a copy of a KeyedSink that writes a tombstone for each element for
// which deleted returns true. A tombstone has the element's key and a nil value, and
// deletes the key from a compacted topic. The codec is not called for these elements.
//
// A Sink has no keys, the encoder of a SinkFunc leaves the value nil instead, and a MessageSink
// reads the field Tombstone. With these sinks, TombstoneIf ends the job at its start.
func (s *TopicSink[T]) TombstoneIf(deleted func(T) bool) *TopicSink[T] {
	changed := *s
	changed.tombstone = deleted
	if s.key == nil {
		changed.config.Err = invalid("kafka sink: TombstoneIf needs a sink with keys; use kafka.KeyedSink, " +
			"or set the field Tombstone for a kafka.MessageSink")
	}
	return &changed
}

func newSinkConfig(topic string, opts []SinkOption) sinkConfig {
	c := sinkConfig{Config: client.NewConfig(), topic: topic, delivery: connector.AtLeastOnce, timeout: defaultTransactionTimeout, free: new(freeChunks)}
	c.written = new(writtenPartitions)
	for _, o := range opts {
		o.sink(&c)
	}
	return c
}

// NoGuarantee makes the sink not wait for acknowledgements at checkpoints. A failure may lose or
// duplicate records.
func NoGuarantee() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.delivery, c.deliveryOption = connector.None, "NoGuarantee" })
}

// AtLeastOnce makes the sink wait at each checkpoint until all records are acknowledged. A failure
// may duplicate records. It is the default.
func AtLeastOnce() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.delivery, c.deliveryOption = connector.AtLeastOnce, "AtLeastOnce" })
}

// ExactlyOnce makes the sink write in transactions, one per subtask and checkpoint, and commit them
// when the checkpoint is complete. The job must have checkpoints. Consumers must use the
// read_committed isolation level, and see a record after up to one checkpoint interval plus the
// duration of the checkpoint.
//
// An outage of any length loses nothing. Until Kafka has committed a transaction, the sink keeps a compressed copy
// of it in the checkpoint storage, from which a restart publishes what Kafka has aborted. Each transaction ends
// with a record in the [MarkerTopic], which shows what is published.
//
// The transactional ids begin with prefix, unescaped, which must not be empty. The prefix serves
// only ACLs and operators: Weir keeps the ids of different jobs distinct by itself.
func ExactlyOnce(prefix string) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.useTransactions("ExactlyOnce", prefix)
		c.twoPhase = false
	})
}

// TwoPhase is [ExactlyOnce] without the copy and the marker topic, like the exactly-once sink of Flink.
// If the job is down for longer than the [TransactionTimeout], Kafka aborts the transactions of its last checkpoint.
// Their records are then lost, and the next start is refused. A job can change between the two options at any restart.
func TwoPhase(prefix string) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.useTransactions("TwoPhase", prefix)
		c.twoPhase = true
	})
}

func (c *sinkConfig) useTransactions(option, prefix string) {
	c.delivery = connector.ExactlyOnce
	c.deliveryOption = option
	c.prefix = prefix
	if prefix == "" {
		c.Err = invalid("kafka sink: " + option + " needs a prefix for transactional ids")
	}
}

// TransactionTimeout sets how long after its first record a transaction can be committed. It must not exceed the
// brokers' transaction.max.timeout.ms. The default is 15 minutes, the most that brokers allow by default. While the
// job is down, its open transactions block consumers for up to this time.
//
// With [ExactlyOnce], the timeout must exceed the checkpoint interval plus the duration of a checkpoint, and with
// [TopicSink.WriteAhead] the time that publishing one batch takes. Neither loses a record if it expires. With
// [TwoPhase], it must also exceed the longest downtime of the job, or records are lost.
func TransactionTimeout(d time.Duration) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.timeout = d
		if d < time.Millisecond {
			c.Err = invalid(fmt.Sprintf("kafka sink: invalid transaction timeout of %v: kafka.TransactionTimeout must be at least 1ms", d))
		}
	})
}

// Delivery returns the delivery guarantee that the options have selected.
func (s *TopicSink[T]) Delivery() connector.Delivery { return s.config.delivery }

// CommittableCodec returns the codec that stores committables in snapshots.
func (s *TopicSink[T]) CommittableCodec() codec.Codec[twophase.Committable[Transaction]] {
	return committableCodec()
}

// NewWriter creates the writer of one subtask. It waits for the brokers, up to the StartTimeout,
// and checks their version, the topics and the transaction timeout.
func (s *TopicSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, twophase.Committable[Transaction]], error) {
	if err := s.config.check(); err != nil {
		return nil, err
	}
	w, err := s.config.openWriter(ctx, newEncoder(ctx.Context(), s))
	if err != nil {
		return nil, err
	}
	return &typedWriter[T]{w}, nil
}

// NewCommitter creates the committer. It returns nil unless the sink has ExactlyOnce or TwoPhase.
func (s *TopicSink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[twophase.Committable[Transaction]], error) {
	return s.config.openCommitter(ctx)
}

// committable is a pre-committed transaction in a checkpoint.
type committable = twophase.Committable[Transaction]

func (c *sinkConfig) openWriter(ctx connector.SinkContext, e *encoder) (connector.Writer[opaque, committable], error) {
	c.BeginAttempt(ctx.Logger())
	if c.delivery == connector.ExactlyOnce {
		return twophase.Sink(protocol{c, e}, twophase.Pooled()).NewWriter(ctx)
	}
	return newWriter(ctx, c, e)
}

func (c *sinkConfig) openCommitter(ctx connector.CommitterContext) (connector.Committer[committable], error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	if c.delivery != connector.ExactlyOnce {
		return nil, nil
	}
	c.BeginAttempt(ctx.Logger())
	return newCommitter(ctx, c)
}

// committableCodec is not inlined, so that a job does not compile the generic code of package twophase.
//
//go:noinline
func committableCodec() codec.Codec[committable] { return twophase.Sink(protocol{}).CommittableCodec() }

// protocol adapts the sink to twophase.Protocol.
type protocol struct {
	config *sinkConfig
	// encoder belongs to one subtask. A coordinator does not need it.
	encoder *encoder
}

func (p protocol) HandleCodec() codec.Codec[Transaction] { return transactionCodec{} }

func (p protocol) NewParticipant(ctx connector.SinkContext) (twophase.Participant[opaque, Transaction], error) {
	return newParticipant(ctx, p.config, p.encoder)
}

func (p protocol) NewCoordinator(ctx connector.CommitterContext) (twophase.Coordinator[Transaction], error) {
	return newCoordinator(ctx, p.config)
}
