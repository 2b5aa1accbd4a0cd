package kafka

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/connector/kafka/internal/fetch"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/jobcontext"
)

// TopicSource reads topics. It implements connector.Source.
type TopicSource[T any] struct {
	// The field ties the source to the type of the elements that decode appends.
	_ [0]*T
	abilities
	config sourceConfig
	decode func(connector.Counter) decoding
}

// SourceOption is an option of Source and SourceFunc. ClientOptions are
// SourceOptions, too.
type SourceOption interface{ source(*sourceConfig) }

type sourceOption func(*sourceConfig)

func (o sourceOption) source(c *sourceConfig) { o(c) }

type sourceConfig struct {
	client.Config
	// decimalFields names the string fields of a table's rows that could get a decimal of Debezium.
	decimalFields   []string
	topics          []string
	named           map[string]bool // the set of topics
	pattern         *regexp.Regexp
	start           Position
	stop            *Position
	discovery       *time.Duration
	readUncommitted bool
	group           string
	missing         MissingOffset
	tombstones      tombstonePolicy
	undecodable     func(Record, error) error // nil: fail
	skip            bool
	table           bool                    // the records are the rows of a table
	placeholders    []string                // the arguments of UnavailableValue
	ownBudget       *jobcontext.FetchBudget // for a host that provides no budget
	err             error
}

type tombstonePolicy int

const (
	failTombstones tombstonePolicy = iota
	skipTombstones
	decodeTombstones
)

// Source returns a source that reads a topic and decodes the values with a codec. The Kafka
// timestamp of a record becomes its source timestamp. By default the source starts at the earliest
// record, is unbounded, and reads only committed records. topic may be empty if Topics or Pattern
// is given.
//
//go:noinline
func Source[T any](topic string, values codec.Codec[T], opts ...SourceOption) *TopicSource[T] {
	s := &TopicSource[T]{config: newSourceConfig(topic, opts)}
	s.decode = func(counter connector.Counter) decoding {
		return decodeValues(values, s.config.tombstones, counter)
	}
	if values == nil {
		s.config.err = invalid("kafka source: the codec is nil; pass a codec for the values")
	}
	return s
}

// SourceFunc is like Source, but decodes with a function that receives whole records and may emit
// any number of elements for each.
//
//go:noinline
func SourceFunc[T any](topic string, fn Decoder[T], opts ...SourceOption) *TopicSource[T] {
	s := &TopicSource[T]{config: newSourceConfig(topic, opts)}
	s.abilities = s.config.declareFunc(s)
	s.decode = func(connector.Counter) decoding { return decodeRecords(fn) }
	if fn == nil {
		s.config.err = invalid("kafka source: the decoder is nil; pass a function to kafka.SourceFunc")
	}
	return s
}

func newSourceConfig(topic string, opts []SourceOption) sourceConfig {
	c := sourceConfig{Config: client.NewConfig(), ownBudget: jobcontext.NewFetchBudget(0, 0)}
	if topic != "" {
		c.topics = []string{topic}
	}
	for _, o := range opts {
		o.source(&c)
	}
	c.named = setOf(c.topics)
	if c.err == nil && len(c.topics) == 0 && c.pattern == nil {
		c.err = invalid("kafka source: no topic; pass a topic name, kafka.Topics or kafka.Pattern")
	}
	return c
}

// ReassignSplits implements connector.SplitReassigner. It returns true, so that the partitions
// are distributed evenly after a restore too.
func (s *TopicSource[T]) ReassignSplits() bool { return true }

// Topics adds topics for the source to read.
func Topics(names ...string) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.topics = append(c.topics, names...) })
}

// Pattern adds all topics whose whole name matches a regular expression, including topics that are
// created later. Internal topics are excluded. An invalid expression ends the job at its start.
func Pattern(expr string) SourceOption {
	return sourceOption(func(c *sourceConfig) {
		re, err := regexp.Compile("^(?:" + expr + ")$")
		if err != nil {
			c.err = connector.Fatal(fmt.Errorf("kafka source: invalid kafka.Pattern: %w", err))
			return
		}
		c.pattern = re
	})
}

// StartAt sets where the source begins to read when the job first starts. The default is Earliest.
// A restored source resumes from its snapshot instead. Partitions that are discovered after the
// first start are read from their earliest record. The job's option --start-at replaces the position.
func StartAt(p Position) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.start = p })
}

// Until makes the source bounded. The source ends at the position, which is resolved to offsets
// when the job first starts. To read what has arrived at each start, use the job's option
// --until-caught-up instead.
func Until(p Position) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.stop = &p })
}

// DiscoverEvery sets how often an unbounded source checks for new partitions and topics. The
// default is 500 ms for named topics whose watermarks the job needs, and otherwise 5 s. If d is zero or
// negative, the source checks only at startup. A bounded source checks once, when the job first starts.
//
// Event time waits for each check, so that the records of a new partition are not late. Results that
// wait for a watermark are thus delayed by up to d, and event time stands still while the checks fail.
func DiscoverEvery(d time.Duration) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.discovery = &d })
}

// ReadUncommitted makes the source also read the records of open and aborted transactions.
func ReadUncommitted() SourceOption {
	return sourceOption(func(c *sourceConfig) { c.readUncommitted = true })
}

// Group makes the source commit the offsets of each completed checkpoint to a consumer group, for
// monitoring only. The source begins at these offsets only at a first start from the position
// Committed. A failed commit is logged as a warning.
func Group(id string) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.group = id })
}

// MissingOffset is the policy for a next offset that no longer exists, or does not exist yet.
type MissingOffset int

const (
	// FailOnMissing ends the job with a MissingOffsetError. It is the default.
	FailOnMissing MissingOffset = iota
	// GoToEarliest resumes from the earliest record.
	GoToEarliest
	// GoToLatest resumes from the end of the partition.
	GoToLatest
)

// OnMissingOffset sets the policy for a next offset that does not exist. Skipped offsets are
// counted as "offsetsSkipped". With a policy other than FailOnMissing, a start time before the oldest record begins at that record.
func OnMissingOffset(m MissingOffset) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.missing = m })
}

// SkipTombstones drops records with a nil value and counts them as "tombstonesSkipped". By default
// they are undecodable. On SourceFunc the option has no effect, and the job warns.
func SkipTombstones() SourceOption {
	return sourceOption(func(c *sourceConfig) { c.tombstones = skipTombstones })
}

// DecodeTombstones passes nil values to the codec like other values. With codec.Bytes, a tombstone
// becomes nil and an empty value becomes an empty slice. On SourceFunc the option has no effect, and the job warns.
func DecodeTombstones() SourceOption {
	return sourceOption(func(c *sourceConfig) { c.tombstones = decodeTombstones })
}

// SkipUndecodable drops records that cannot be decoded and counts them as "recordsUndecodable". By
// default they fail the job with an UndecodableError.
func SkipUndecodable() SourceOption {
	return sourceOption(func(c *sourceConfig) { c.skip = true })
}

// OnUndecodable calls fn for each record that cannot be decoded, then drops the record and counts
// it as "recordsUndecodable". If fn returns an error, the job fails. Each subtask calls fn from one
// goroutine, and may call it again for the same record after a restart. To keep such records in the
// stream, use WithUndecodable instead.
func OnUndecodable(fn func(r Record, err error) error) SourceOption {
	return sourceOption(func(c *sourceConfig) { c.undecodable = fn })
}

// Bounded reports whether the source has the option Until.
func (s *TopicSource[T]) Bounded() bool { return s.config.stop != nil }

// ReportsBacklog implements [connector.BacklogReporter]. It returns false if [Until] has another position than [Latest].
func (s *TopicSource[T]) ReportsBacklog() bool {
	return s.config.stop == nil || s.config.stop.kind == latest
}

// SplitCodec returns the codec that stores splits in snapshots.
func (s *TopicSource[T]) SplitCodec() codec.Codec[Split] {
	return splitCodec{s.config.decimalFields, s.config.table}
}

// EnumeratorCodec returns the codec that stores the enumerator's state in snapshots.
func (s *TopicSource[T]) EnumeratorCodec() codec.Codec[Enumeration] {
	return inputCodec{enumerationCodec{s.config.table}, &s.config}
}

// NewEnumerator creates the enumerator. It does not connect.
func (s *TopicSource[T]) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	return s.config.openEnumerator(ctx, restored)
}

func (c *sourceConfig) openEnumerator(ctx connector.EnumeratorContext[Split], restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	if c.err != nil {
		return nil, c.err
	}
	if c.placeholders != nil && !c.table {
		return nil, invalid("kafka source: kafka.UnavailableValue applies only to kafka.DebeziumSource and kafka.TableSource; remove it")
	}
	c.BeginAttempt(ctx.Logger())
	c = c.withJobConfig(ctx.Context())
	if c.startsOver(ctx, restored) {
		restored = &Enumeration{Known: restored.Known, Unassigned: restored.Unassigned}
	}
	if err := c.checkBoundedTopics(restored); err != nil {
		return nil, err
	}
	if at, ok := connector.ChooseStart(ctx, c.start.identity(), restored != nil && restored.Started); ok {
		c.start = Timestamp(at)
	}
	cl, err := c.Open(kgo.MetadataMinAge(metadataCache))
	if err != nil {
		return nil, err
	}
	return newEnumerator(ctx, c, cl, restored), nil
}

// NewReader creates the reader of one subtask. It does not connect.
func (s *TopicSource[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	r, f, err := s.config.openReader(ctx, s.decode)
	if err != nil {
		return nil, err
	}
	splits := splitreader.New(r.observing(), &typedFetcher[T]{f}, r.onFinished())
	r.splitReader = splits
	return &typedReader[T]{r, splits}, nil
}

// openReader returns a reader and its fetcher. The caller must join them with a splitReader.
func (c *sourceConfig) openReader(ctx connector.ReaderContext, decode func(connector.Counter) decoding) (*reader, *fetcher, error) {
	if c.err != nil {
		return nil, nil, c.err
	}
	c.BeginAttempt(ctx.Logger())
	c = c.withJobConfig(ctx.Context())
	d := decode(ctx)
	refused, refuse := context.WithCancelCause(context.Background())
	cl, limiter, err := fetch.Open(&c.Config, c.fetchBudget(ctx.Context()), append(c.consumerOptions(), fetch.Pools(d.copies), c.OnRefusal(refuse))...)
	if err != nil {
		return nil, nil, err
	}
	var committer *kgo.Client
	if c.group != "" {
		if committer, err = c.Open(); err != nil {
			cl.Close()
			return nil, nil, err
		}
	}
	f := newFetcher(c, consumer{cl, refused, limiter}, d, ctx, ctx.Logger())
	return newReader(ctx, f, committer), f, nil
}

// reads reports whether the source's topics or pattern include a topic.
func (c *sourceConfig) reads(topic string) bool {
	if c.named[topic] {
		return true
	}
	return c.pattern != nil && c.pattern.MatchString(topic)
}

// readable returns the offset up to which the source's isolation level allows reading.
func (c *sourceConfig) readable(p kgo.FetchPartition) int64 {
	if c.readUncommitted {
		return p.HighWatermark
	}
	return p.LastStableOffset
}

func (c *sourceConfig) consumerOptions() []kgo.Opt {
	isolation := kgo.ReadCommitted()
	if c.readUncommitted {
		isolation = kgo.ReadUncommitted()
	}
	return []kgo.Opt{
		kgo.FetchIsolationLevel(isolation),
		// Transaction markers occupy offsets. Without them, a bounded split might never reach its
		// stop offset. fetch.AbortCheck needs them too.
		kgo.KeepControlRecords(),
		kgo.KeepRetryableFetchErrors(),
		// Never reset an offset silently.
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	}
}
