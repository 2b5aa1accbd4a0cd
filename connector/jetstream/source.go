package jetstream

import (
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/printable"
)

// StreamSource reads a stream. It implements connector.Source.
type StreamSource[T any] struct {
	config sourceConfig
	// A source has either values or fn.
	values codec.Codec[T]
	fn     Decoder[T]
}

// SourceOption is an option of [Source] and [SourceFunc]. ClientOptions are SourceOptions, too.
type SourceOption interface{ source(*sourceConfig) }

type sourceOption func(*sourceConfig)

func (o sourceOption) source(c *sourceConfig) { o(c) }

// allSubjects is the filter of a source that reads the whole stream.
const allSubjects = ">"

type sourceConfig struct {
	clientConfig
	// filters is sorted and not empty.
	filters         []string
	start           Position
	stop            *Position
	skipMissing     bool
	skipUndecodable bool
	onUndecodable   func(Message, error) error
}

// Source returns a source that reads a stream and decodes the data of each message with a codec. The time
// at which the server has stored a message becomes its source timestamp. By default the source reads all
// subjects with one subtask, starts at the oldest message and is unbounded. It leaves out the markers of
// [Sink], and the server's delete markers, which are empty messages with the header Nats-Marker-Reason.
//
// The job fails if messages are deleted before the source has read them, unless it has [SkipMissing]. It
// also fails if the stream is created again or loses its newest messages, because the stored position then
// means nothing. A restored source must have the same stream, and [Until] only if it had it before.
func Source[T any](stream string, values codec.Codec[T], opts ...SourceOption) *StreamSource[T] {
	return &StreamSource[T]{config: newSourceConfig(stream, values != nil, opts), values: values}
}

// SourceFunc is like [Source], but decodes with a function that receives whole messages and may emit any
// number of records for each. The function also receives the server's delete markers.
func SourceFunc[T any](stream string, fn Decoder[T], opts ...SourceOption) *StreamSource[T] {
	return &StreamSource[T]{config: newSourceConfig(stream, fn != nil, opts), fn: fn}
}

func newSourceConfig(stream string, decodes bool, opts []SourceOption) sourceConfig {
	c := sourceConfig{clientConfig: newClientConfig(stream)}
	for _, o := range opts {
		o.source(&c)
	}
	slices.Sort(c.filters)
	if len(c.filters) == 0 {
		c.filters = []string{allSubjects}
	}
	for i, f := range c.filters {
		if !validSubject(f, true) {
			c.err = fatalf("%s in jetstream.Subjects is not a subject filter such as orders.eu.* or orders.>", printable.Excerpt(f))
		} else if j := slices.IndexFunc(c.filters[:i], func(other string) bool { return overlap(f, other) }); j >= 0 && c.err == nil {
			c.err = fatalf("the filters %s and %s in jetstream.Subjects overlap, so the source would read messages twice; make them disjoint", c.filters[j], f)
		}
	}
	if !decodes {
		c.err = fatalf("the codec or the decoder of the source is nil")
	}
	return c
}

// Subjects makes the source read only the messages that match one of the filters, which may contain the
// wildcards * and >. Each filter is a split with its own order and watermark, so n filters can use n
// subtasks. The filters must not overlap.
//
// A restored source without [Until] may have other filters. A new filter begins at the oldest message, and
// must not overlap any filter that the source has had. A removed filter keeps its position, and resumes
// there if it is added again.
//
// The server does not keep the subject of a deleted message. Any message that is deleted before a split
// has passed it therefore counts as missing; see [SkipMissing]. A split without messages of its own
// follows the end of the stream within about a second.
func Subjects(filters ...string) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.filters = append(c.filters, filters...) })
}

// StartAt sets where the source begins to read when the job first starts. The default is [Earliest]. A
// restored source resumes from its snapshot instead. The job's option --start-at replaces the position.
func StartAt(p Position) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.start = p })
}

// Until makes the source bounded. It ends before the position, which is resolved when the job first starts.
// To read what has arrived at each start, use the job's option --until-caught-up instead.
func Until(p Position) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.stop = &p })
}

// SkipMissing makes the source continue after messages that were deleted before it could read them, whether
// by the stream's limits, a purge, a rollup or a request. It reports them as skipped, once for each filter,
// and counts them as "messagesMissing". A stream that keeps only the last messages of each subject needs
// the option.
//
// A mirror with a filter lacks the sequences of other subjects, which look like deleted messages. There, only
// the sequences before the mirror's oldest message count as missing.
//
// Messages that were already deleted when the job first started are not missing, unless [Sequence] names one, or
// [Timestamp] precedes the oldest message.
func SkipMissing() SourceOption {
	return sourceOption(func(c *sourceConfig) { c.skipMissing = true })
}

// SkipUndecodable drops messages that cannot be decoded and counts them as "recordsUndecodable". By default
// they fail the job, unless the key bad-records.ID.dir is set.
func SkipUndecodable() SourceOption {
	return sourceOption(func(c *sourceConfig) { c.skipUndecodable = true })
}

// OnUndecodable calls fn for each message that cannot be decoded, then drops the message and counts it as
// "recordsUndecodable". If fn returns an error, the job fails. The splits call fn concurrently, and may call
// it again for the same message after a restart.
func OnUndecodable(fn func(m Message, err error) error) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.onUndecodable = fn })
}

// Bounded reports whether the source has the option [Until].
func (s *StreamSource[T]) Bounded() bool { return s.config.stop != nil }

// ReportsBacklog implements [connector.BacklogReporter]. It returns false if [Until] has another position than [Latest].
func (s *StreamSource[T]) ReportsBacklog() bool {
	return s.config.stop == nil || s.config.stop.kind == latest
}

// ReassignSplits implements connector.SplitReassigner. It returns true, so that the filters are
// distributed evenly after a restore too.
func (s *StreamSource[T]) ReassignSplits() bool { return true }

// SplitCodec returns the codec that stores splits in snapshots.
func (s *StreamSource[T]) SplitCodec() codec.Codec[Split] { return splitCodec{} }

// EnumeratorCodec returns the codec that stores the enumerator's state in snapshots.
func (s *StreamSource[T]) EnumeratorCodec() codec.Codec[Enumeration] {
	return inputCodec{config: &s.config}
}

// NewEnumerator creates the enumerator. It does not connect.
func (s *StreamSource[T]) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	return newEnumerator(ctx, &s.config, restored)
}

// NewReader creates the reader of one subtask. It does not connect.
func (s *StreamSource[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	if s.config.err != nil {
		return nil, s.config.err
	}
	r := newReader(ctx, &s.config)
	open := func() (splitreader.SplitReader[T, Split], error) { return newDecoder(s, &fetcher{reader: r}), nil }
	splits := splitreader.NewWith(r.observing(), open, splitreader.FetcherPerSplit[Split](),
		splitreader.OnFinished(r.finished))
	r.splitReader = splits
	return &typedReader[T]{r, splits}, nil
}
