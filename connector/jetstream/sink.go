package jetstream

import (
	"context"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/contract/ability"
)

// StreamSink writes to a stream exactly once. It implements connector.Sink.
type StreamSink[T any] struct {
	abilities
	config sinkConfig
	// A sink has either values or fn.
	values codec.Codec[T]
	fn     Encoder[T]
}

type abilities = ability.Declaration

// Encoder converts a record into a message. On entry, m has only the sink's subject. The encoder sets the
// data and the headers, and may change the subject. The sink copies the message before the next call. The
// subtasks call the encoder concurrently.
//
// An error that wraps codec.ErrUnavailable fails the attempt. Any other error means that the record can
// never be written; see [SkipUnwritable].
type Encoder[T any] func(v T, m *Message) error

// SinkOption is an option of [Sink] and [SinkFunc]. ClientOptions are SinkOptions, too.
type SinkOption interface{ sink(*sinkConfig) }

type sinkOption func(*sinkConfig)

func (o sinkOption) sink(c *sinkConfig) { o(c) }

type sinkConfig struct {
	clientConfig
	subject        string
	batchSize      int
	skipUnwritable bool
	logOptions     []writeahead.Option
}

// defaultBatchSize is the servers' default limit.
const defaultBatchSize = 1000

// Sink returns a sink that encodes records with a codec and publishes them to a subject of a stream, exactly
// once. The job must have checkpoints, and the stream must exist and allow atomic publishing. Records become
// visible after their checkpoint, in the order of each subtask. A message gets the time at which the server
// stores it, not the record's event time.
//
// Each atomic batch begins and ends with a marker: an empty message with the header Weir-Marker, which says how far
// the sink has published. Its subject is made from a subject of the stream that has a wildcard, such as
// out._weir.ID for out.>. A subject that begins with "_weir." is preferred, so adding _weir.STREAM.* to a stream
// keeps the markers of new jobs away from all its other subjects.
//
// If the stream deletes the marker, the sink continues from its records in the checkpoint storage. It fails
// instead if these do not show what was published, or if the stream was created again or rolled back.
//
// The guarantee covers the stream. A subscriber of core NATS also receives batches that the stream refuses.
// To copy the messages to another stream, use that stream's setting sources; republish does not work.
func Sink[T any](stream, subject string, values codec.Codec[T], opts ...SinkOption) *StreamSink[T] {
	s := &StreamSink[T]{config: newSinkConfig(stream, subject, values != nil, true, opts), values: values}
	s.abilities = s.config.declare(s)
	return s
}

// SinkFunc is like [Sink], but publishes the messages that fn builds. subject may be empty if fn always sets one.
func SinkFunc[T any](stream, subject string, fn Encoder[T], opts ...SinkOption) *StreamSink[T] {
	s := &StreamSink[T]{config: newSinkConfig(stream, subject, fn != nil, false, opts), fn: fn}
	s.abilities = s.config.declare(s)
	return s
}

func newSinkConfig(stream, subject string, encodes, needsSubject bool, opts []SinkOption) sinkConfig {
	c := sinkConfig{clientConfig: newClientConfig(stream), subject: subject, batchSize: defaultBatchSize}
	for _, o := range opts {
		o.sink(&c)
	}
	if (needsSubject || subject != "") && !validSubject(subject, false) {
		c.err = fatalf("the sink cannot publish to %s; pass a subject without wildcards, spaces or empty tokens", printable.Excerpt(subject))
	}
	if !encodes {
		c.err = fatalf("the codec or the encoder of the sink is nil")
	}
	return c
}

// SkipUnwritable drops the records that can never be written, and reports them as skipped. By default such
// a record ends the job with a [*connector.RecordError], unless the key bad-records.ID.dir is set. A record is
// unwritable if it cannot be encoded, exceeds the size limit of the server or the stream, has an invalid
// header, or has a subject that is invalid or does not belong to the stream.
func SkipUnwritable() SinkOption {
	return sinkOption(func(c *sinkConfig) { c.skipUnwritable = true })
}

// BatchSize sets the most messages in an atomic batch, including its two markers. The default is 1,000, and the
// minimum is 3. The sink commits one batch per round trip, so distant servers need larger batches, which their
// setting jetstream.limits.batch.max_msgs must allow. If the servers refuse the size, the sink halves it.
func BatchSize(n int) SinkOption {
	return sinkOption(func(c *sinkConfig) {
		c.batchSize = n
		if n < minBatchSize {
			c.err = fatalf("jetstream.BatchSize is %d and must be at least %d", n, minBatchSize)
		}
	})
}

// LogOptions configures the sink's write-ahead log, for example with [writeahead.MaxBacklog].
// [writeahead.DeadLetter] has no effect, and the job warns of it; see [SkipUnwritable].
func LogOptions(opts ...writeahead.Option) SinkOption {
	return sinkOption(func(c *sinkConfig) { c.logOptions = append(c.logOptions, opts...) })
}

// Delivery returns [connector.ExactlyOnce].
func (s *StreamSink[T]) Delivery() connector.Delivery { return connector.ExactlyOnce }

// CommittableCodec returns the codec that stores committables in snapshots.
func (s *StreamSink[T]) CommittableCodec() codec.Codec[writeahead.Committable] {
	return s.config.committableCodec()
}

// NewWriter creates the writer of one subtask. It waits for the servers and checks the stream.
func (s *StreamSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, writeahead.Committable], error) {
	w, err := openWriter(ctx, &s.config)
	if err != nil {
		return nil, err
	}
	return &typedWriter[T]{w, s.encoder(ctx.Context())}, nil
}

func (s *StreamSink[T]) encoder(ctx context.Context) Encoder[T] {
	values := s.values
	if values == nil {
		return s.fn
	}
	if b, ok := values.(codec.ContextBinder[T]); ok {
		values = b.WithContext(ctx)
	}
	var buffer []byte
	return func(v T, m *Message) (err error) {
		buffer, err = values.Append(buffer[:0], v)
		m.Data = buffer
		return err
	}
}

// NewCommitter creates the committer, which connects at its first use.
func (s *StreamSink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[writeahead.Committable], error) {
	return s.config.openCommitter(ctx)
}

// log returns the sink of the encoded messages. It is not inlined, so that a job does not compile its generic code.
//
//go:noinline
func (c *sinkConfig) log() *writeahead.Sink[logRecord] {
	return writeahead.New(logRecordCodec{}, func(_ context.Context, ctx connector.CommitterContext) (writeahead.Publisher[logRecord], error) {
		return newPublisher(ctx, c), nil
	}, c.logOptions...)
}

// declare gives a sink the build warnings of its log.
//
//go:noinline
func (c *sinkConfig) declare(sink any) abilities {
	return ability.Declare(sink, ability.Private{RecordUse: ability.OnlyEncodes, Warnings: ability.Of(c.log()).Warnings})
}

//go:noinline
func (c *sinkConfig) committableCodec() codec.Codec[writeahead.Committable] {
	return c.log().CommittableCodec()
}

func (c *sinkConfig) openCommitter(ctx connector.CommitterContext) (connector.Committer[writeahead.Committable], error) {
	if c.err != nil {
		return nil, c.err
	}
	return c.log().NewCommitter(ctx)
}
