package stage

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
)

// InProcess reports whether n works only if the whole job runs in one process.
// reason says why, as a clause such as "it keeps its records in memory".
func InProcess(n *graph.Node) (reason string, ok bool) {
	if n.Served {
		return "it answers live reads (write the table to a compacted topic with table.To and kafka.TableSink, " +
			"and let the service follow that topic with kafka.TableSource and table.Serve; see docs/operate/flink.md#views)", true
	}
	return n.Abilities().InProcess()
}

// SourceFactory is the factory of a source.
type SourceFactory interface {
	Factory
	Bounded() bool
	EnumeratorFormat() codec.Format
	SplitFormat() codec.Format
	// ReassignSplits reports whether restored splits go back to the enumerator instead of to the
	// readers.
	ReassignSplits() bool
	// NewEnumerator creates the enumerator. restored is its encoded state, or nil without a
	// snapshot.
	NewEnumerator(c EnumeratorContext, restored []byte) (Enumerator, error)
}

// SplitDescriber is a SourceFactory that describes stored splits for people.
type SplitDescriber interface {
	// DescribeSplit returns the split's id and the position from which reading resumes.
	DescribeSplit(data []byte) (id, position string, err error)
}

// CommittableDescriber is a SinkFactory that describes stored committables for people.
type CommittableDescriber interface {
	DescribeCommittable(data []byte) (string, error)
}

// EnumeratorContext is what the host provides to an enumerator. It is connector.EnumeratorContext
// with encoded splits.
type EnumeratorContext interface {
	Context() context.Context
	Logger() *slog.Logger
	Parallelism() int
	Readers() []int
	Send(subtask int, e SourceEvent) error
	CallAsync(call func(ctx context.Context) (any, error), handle func(any, error) error, delay, period time.Duration)
	RunInCoordinator(fn func() error)
	Config() connector.Config
	Count(name string, n int64)
	SetGauge(name, split string, value int64)
}

// Enumerator is an enumerator with its types erased.
type Enumerator interface {
	Start() error
	AddReader(subtask int) error
	// AddSplitsBack takes splits encoded by the source's split codec.
	AddSplitsBack(splits [][]byte, subtask int) error
	Message(m ReaderMessage) error
	Snapshot(checkpoint int64) ([]byte, error)
	CheckpointComplete(checkpoint int64) error
	Close() error
}

// SinkFactory is the factory of a sink.
type SinkFactory interface {
	Factory
	Delivery() connector.Delivery
	// MayExpire is true for an exactly-once sink, unless its uncommitted output is known to last indefinitely.
	MayExpire() bool
	// NewCommitter returns nil if there is nothing to commit.
	NewCommitter(c connector.CommitterContext) (Committer, error)
	CommittableFormat() codec.Format
}

// Committer is a connector.Committer with its types erased; committables of
// one call are in checkpoint order.
type Committer interface {
	Commit(ctx context.Context, committables [][]byte) error
	Sweep(ctx context.Context, stillNewest func() error) error
	Close() error
}

// Redirector is the factory of a sink whose records can go elsewhere.
type Redirector interface {
	// Redirect returns a factory that never uses the sink. Each subtask calls open once.
	Redirect(open func() (RecordWriter, error)) SinkFactory
}

// RecordWriter receives the records of one subtask of a redirected sink.
type RecordWriter interface {
	// WriteRecords writes one record for each event time. pointer returns the address of a record.
	WriteRecords(pointer func(i int) any, times []int64) error
	Close() error
}
