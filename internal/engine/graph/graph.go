package graph

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/settings"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Partition selects how records are distributed over the subtasks of the
// consumer.
type Partition string

const (
	// Forward sends a record to the subtask with the same index. Producer and consumer share a
	// stage where possible.
	Forward Partition = "forward"
	// Hash sends all records of a key to one subtask.
	Hash Partition = "hash"
	// Rebalance distributes batches round-robin.
	Rebalance Partition = "rebalance"
	// Pinned sends all records of a subtask to one subtask, whose index is the same modulo the consumer's parallelism.
	// Only a CrossEdge has it.
	Pinned Partition = "pinned"
	// Broadcast sends every record to every subtask.
	Broadcast Partition = "broadcast"
	// Custom sends a record to the subtask that a function of the user selects.
	Custom Partition = "custom"
	// Global sends every record to subtask 0.
	Global Partition = "global"
)

// Role is the role of a node.
type Role string

// The roles of nodes.
const (
	Source   Role = "source"
	Operator Role = "operator"
	Sink     Role = "sink"
)

// Node is an operator.
type Node struct {
	// ID is unique in the job and stable over restarts: state is matched by it.
	ID string
	// Name is the display name. It defaults to the ID.
	Name string
	// Call is the id that the user gave to the call that added the node as one of its parts. It is empty
	// if the node is a call of its own, and so for the part that has the id of the call.
	Call string
	// Kind is the kind of operator, such as "map", "process" or "aggregate".
	Kind string
	Role Role
	// Stateful nodes need an explicit id.
	Stateful  bool
	Keyed     bool
	EventTime EventTime
	// Asynchronous is true if the operator is a stage.Asynchronous. It heads its stage, and its
	// operator lists are the columns of one table, which a restore must not separate.
	Asynchronous bool
	// Load is how the operator depends on the initial load of its inputs.
	Load Load
	// LoadIsOptional is true if the node does without LoadSecondFirst where that is impossible.
	LoadIsOptional bool
	// Lookup is true if only the records of the first input cause results. An operator after it then need
	// not pause the sources of the second input.
	Lookup bool
	// StoresValues is true for a join that keeps the records of its second input as the values of their keys.
	StoresValues bool
	// Rows is how the operator emits a table.
	Rows Rows
	// Storage describes the rows of an operator with StoredRows.
	Storage RowStorage
	// ReloadsTables is true for the source of an operator with RowStorage.Reloadable or RowStorage.Replayable.
	ReloadsTables bool
	// Version is the argument of table.Version, or nil. The parts of one call share the pointer.
	Version *int
	// Revision identifies the functions from which the state of the operator follows; see SetRevision. It is
	// empty unless the operator has TableInputs.
	Revision string
	// Decimals is nil unless the operator is a source of upserts.
	Decimals *Decimals
	// CountsRows is true if the operator keeps the gauge stage.Metrics.TableRows.
	CountsRows bool
	// Retired names the states that other releases or options store for the operator, and that it does not
	// need. A restore drops them without a note.
	Retired []string
	// NeedsKeyOrder is true for a sink whose result depends on the order of the records of a key.
	NeedsKeyOrder bool
	// FeedsTableSink is true for the operator of table.To that passes the changes of a table to its sink.
	FeedsTableSink bool
	// Served is true if the operator exists for live reads. It ends a stream as a sink does.
	Served bool
	// Calls describes an Asynchronous operator.
	Calls Calls
	// ResultsHaveKeys is true for a keyed operator whose results have the type and the keys of its records.
	ResultsHaveKeys bool
	// Forgets has the function of stream.ForgetWhen for each input, or nil.
	Forgets [2]func(record erased.Ref) bool
	// WatermarkDelay is subtracted from the watermarks that leave the node's stage, except the final one.
	// It is in milliseconds. A node with a delay heads its stage, and its main output leaves the stage.
	WatermarkDelay int64
	// InputDelay is subtracted from the watermarks that enter the node's stage, except the final one. It is in
	// milliseconds. A node with a delay heads its stage.
	InputDelay int64
	// KeepsWindowsClosed is true if no restore lowers the watermark of the node's windows.
	KeepsWindowsClosed bool
	// AssignsTimestamps is true for a node whose watermark strategy has a timestamp function.
	AssignsTimestamps bool
	// OutOfOrderness is the bound of the node's watermark strategy, or 0.
	OutOfOrderness time.Duration
	// StrategyID is splittime.Saved.Strategy for the node's watermark strategy, or "".
	StrategyID string
	// MaxAhead is that option of the strategy in milliseconds, or nil for the default.
	MaxAhead *int64
	// AlignGroup and AlignDrift are the arguments of the strategy's Align. AlignGroup is empty without that option.
	AlignGroup string
	AlignDrift time.Duration
	// JoinsInEventTime is true if the operator keeps the records of two inputs until its watermark has passed them.
	JoinsInEventTime bool
	// UsesReadUntil is true if the operator calls stage.Context.ReadUntil.
	UsesReadUntil bool
	// KeyFunction is the function that the user has passed to KeyBy for the first input, or nil.
	KeyFunction any
	// Aggregator is the Kind of the aggregator of a window or of a running aggregate, or "".
	Aggregator string
	// Total is true for a running aggregate that never forgets a key, so that each result depends on all earlier records.
	Total bool
	// Intended is true with that option of package stream.
	Intended bool
	// Windows is nil unless the node is a window operator.
	Windows *Windows
	// Parallelism is the number of subtasks, or 0 for that of the job or of the input; see Graph.Plan.
	Parallelism int
	// Inputs are the incoming edges, in port order.
	Inputs []Edge
	// Site is the call site in the user's program, such as "file.go:12".
	Site string
	// Options are shown by the graph command.
	Options map[string]string
	// Failures describes what the node does with bad records.
	Failures Failures
	// Body is the operator factory, a stage.Factory.
	Body any
}

// Windows describes the windows of an operator.
type Windows struct {
	Assigner windowkind.Assigner
	Lateness time.Duration
	// Triggered is true if the windows may fire before their end.
	Triggered bool
	// FiresAlone is true if the trigger may fire without a watermark.
	FiresAlone bool
	// Refires is true if a window is known to emit results that replace its earlier ones.
	Refires bool
	// SelectsResults is true for stream.ProcessWindow, whose function has state and knows the timing of a firing. It may
	// emit only final results, or differences.
	SelectsResults bool
	// LosesResults is true if a window has no result once stream.DeleteWhen has removed all its records.
	LosesResults bool
	// Commutative is true if the windows have an aggregator whose result does not depend on the order of the records.
	Commutative bool
	// Retracts is true with stream.Retract.
	Retracts bool
	// KeepsLatest is true if a record replaces an earlier one; see stream.LatestBy. With Deletes it can also remove it.
	KeepsLatest, Deletes bool
}

// ArrivalTimes names the operator list that an asynchronous operator stores only with Calls.RetriesLater.
const ArrivalTimes = "arrival-times"

// Calls describes an asynchronous operator, and how a restore distributes its stored records.
type Calls struct {
	// RetriesLater is true if records wait for a retry in keyed state, where they do not hold back event time.
	RetriesLater bool
	// Ordered is true if the operator emits its results in the order of its input.
	Ordered bool
	// KeyHashes decodes the records in the lists of one subtask, and returns the hashes of the keys by
	// which the input is distributed. If the keys are unknown, KeyHashes is nil or returns nil. It runs
	// user code.
	KeyHashes func([]snapshot.ListState) ([]uint32, error)
}

// Edge is an incoming edge of a node.
type Edge struct {
	// From is the producing node.
	From *Node
	// Tag names a side output of From; "" is the main one.
	Tag       string
	Partition Partition
	// Second edges lead to the second input of an operator that has two.
	Second bool
	// InPlace is true for a Hash edge whose records have the keys of the producer's stage. If both ends have
	// the same parallelism, the records are already where they belong.
	InPlace bool
	// Body is the factory of the edge's writers, a stage.EdgeFactory. A chained edge uses it
	// only if it is InPlace.
	Body any
}

// Graph is a job: its operators in the order of their creation, which puts a
// producer before its consumers.
type Graph struct {
	// Job is the job's name, under which its snapshots are stored.
	Job   string
	Nodes []*Node
	// BuildWarnings is the part of Warnings that the calls of the build function have reported.
	BuildWarnings []string
	// WireCodecs holds the codecs of stream.WireCodec, each a wire.Custom.
	WireCodecs map[reflect.Type]any
	// RemovedSetAside is nil, or the stage.SinkFactory that commits for each stored operator of
	// SetAsideKind that is not in Nodes.
	RemovedSetAside any
	// Settings lack their defaults until a host calls WithSettings.
	settings.Settings
}

// WithSettings returns a graph with the same nodes, whose settings are s with its defaults. It leaves g unchanged,
// because several hosts may run one graph.
func (g *Graph) WithSettings(s settings.Settings) *Graph {
	s.EnsureDefaults()
	configured := *g
	configured.Settings = s
	return &configured
}

// Label returns the node's name, or its id if it has no name.
func (n *Node) Label() string {
	if n.Name != "" {
		return n.Name
	}
	return n.ID
}

// Bounded reports whether all sources of the job are bounded.
func (g *Graph) Bounded() bool {
	return !slices.ContainsFunc(g.Nodes, func(n *Node) bool { return n.Role == Source && n.Options["bounded"] != "true" })
}

// WritesTable reports whether n is the sink of table.To.
func (n *Node) WritesTable() bool { return len(n.Inputs) == 1 && n.Inputs[0].From.FeedsTableSink }
