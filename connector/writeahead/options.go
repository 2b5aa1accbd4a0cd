package writeahead

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
)

const (
	defaultSegmentBytes = 4 << 20
	maxSegmentBytes     = 1 << 30
	defaultMaxBacklog   = 3
)

// Option is an option of [New] and [Idempotent]. An invalid option ends the job at its start.
type Option func(*config)

type config struct {
	segmentBytes  int
	maxBatchBytes int64
	maxBacklog    int
	deadLetter    func(context.Context, *connector.RecordError) error
	retainTime    time.Duration
	retainBytes   int64
	// markerless is true if the destination stores no marker.
	markerless bool
	err        error
}

func newConfig(opts []Option) config {
	c := config{segmentBytes: defaultSegmentBytes, maxBacklog: defaultMaxBacklog}
	for _, o := range opts {
		o(&c)
	}
	return c
}

func (c *config) invalid(format string, args ...any) {
	c.err = connector.Fatal(fmt.Errorf("write-ahead sink: "+format, args...))
}

// MaxBatchBytes divides the output of a checkpoint into batches of at most n encoded bytes, for
// destinations that limit the size or the duration of a transaction. A batch has at least one
// segment; see [SegmentBytes]. By default, a checkpoint is one batch and becomes visible at once.
// postgres.TableSink ignores the option, with a warning, if the rows of its table can conflict.
func MaxBatchBytes(n int64) Option {
	return func(c *config) {
		c.maxBatchBytes = n
		if n < 1 {
			c.invalid("writeahead.MaxBatchBytes is %d and must be at least 1", n)
		}
	}
}

// MaxBacklog sets how far publishing may fall behind: a writer blocks while its records of the
// n-th newest completed checkpoint are not published, or those of a checkpoint after which it has
// written for n+1 intervals. The default is 3, and the maximum is 12. The checkpoint storage holds
// the output of about n+1 checkpoint intervals, and twice that while each commit takes longer than
// the interval. A blocked writer also delays barriers, so an outage that lasts longer than the
// checkpoint timeout restarts the job.
// When the job's commits are 12 checkpoints behind, all other writers slow down to one batch per
// second.
func MaxBacklog(n int) Option {
	return func(c *config) {
		c.maxBacklog = n
		if n < 1 || n > maxUnconfirmed {
			c.invalid("writeahead.MaxBacklog is %d and must be between 1 and %d", n, maxUnconfirmed)
		}
	}
}

// SegmentBytes sets the size at which a writer compresses its records and moves them from memory to the checkpoint
// storage. The default is 4 MiB, and the maximum is 1 GiB. A checkpoint can have 999,999 segments.
func SegmentBytes(n int) Option {
	return func(c *config) {
		c.segmentBytes = n
		if n < 1 || n > maxSegmentBytes {
			c.invalid("writeahead.SegmentBytes is %d and must be between 1 and %d", n, maxSegmentBytes)
		}
	}
}

// Retain keeps the published records in the checkpoint storage for the duration d, but at most maxBytes
// of them, after compression. By default, they are deleted at once. If the marker goes backwards and all later records are
// retained, the sink logs a warning and publishes them again instead of ending the job. A failover to a
// replica that lags by less than d then loses no record. Nothing expires while the destination or the job
// is down.
//
// The destination must lose a marker and its records together, as a database does. The Kafka sink and
// [Idempotent] therefore refuse the option. Both limits must be positive.
func Retain(d time.Duration, maxBytes int64) Option {
	return func(c *config) {
		c.retainTime, c.retainBytes = d, maxBytes
		if d <= 0 || maxBytes <= 0 {
			c.invalid("the limits of writeahead.Retain are %v and %d bytes, and both must be positive", d, maxBytes)
		}
	}
}

func (c *config) retains() bool { return c.retainTime > 0 }

// DeadLetter passes each record that the codec cannot encode to fn, instead of ending the job. All
// subtasks call fn concurrently, and a restart may pass a record again. An error from fn fails the
// attempt. Records that the destination rejects are the concern of the [Publisher].
func DeadLetter(fn func(ctx context.Context, e *connector.RecordError) error) Option {
	return func(c *config) { c.deadLetter = fn }
}
