package snapshot

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/eventtime/splittime"
)

// Kind distinguishes checkpoints, savepoints and final snapshots. The values are stored.
type Kind string

// The kinds of snapshots.
const (
	Checkpoint Kind = "checkpoint"
	Savepoint  Kind = "savepoint"
	// Final is the snapshot of a job that stops or whose input has ended; it
	// is stored like a checkpoint.
	Final Kind = "final"
)

// Noun returns the human-readable name of the kind, for use in messages.
func (k Kind) Noun() string {
	if k == Final {
		return "final snapshot"
	}
	return string(k)
}

// Metadata is the content of _metadata. docs/internals/format/metadata.md says which releases lack a member.
type Metadata struct {
	// FormatVersion is the stored version, which is at most MetadataVersion. EncodeMetadata ignores it.
	FormatVersion int    `json:"format_version"`
	Weir          string `json:"weir"`
	Job           string `json:"job"`
	Lineage       string `json:"lineage"`
	Attempt       int64  `json:"attempt"`
	// Release is the constant Release of the writer. It is 0 for the first releases. Only upgrade.go compares it.
	Release int `json:"release,omitempty"`
	// Ledger is the id of the ledger that records the attempt. It is empty in snapshots of earlier
	// releases.
	Ledger string `json:"ledger,omitempty"`
	// Home is the checkpoint location of the job that wrote the snapshot. An edited copy inherits it. It is
	// empty in checkpoints of earlier releases.
	Home string `json:"home,omitempty"`
	ID   int64  `json:"id"`
	Kind Kind   `json:"kind"`
	// Stopped is true if the sources have stopped at the snapshot. Earlier releases leave it false.
	Stopped bool `json:"stopped,omitempty"`
	// OnlyEarly is true if this snapshot and all that precede it are early checkpoints, which a job takes only to store
	// the start positions of its sources. Earlier releases leave it false.
	OnlyEarly bool `json:"only_early,omitempty"`
	// Triggered and Completed are milliseconds since the epoch.
	Triggered int64  `json:"triggered"`
	Completed int64  `json:"completed"`
	KeyHash   string `json:"key_hash"`
	// Reprocess holds the times of the attempt.
	Reprocess Reprocess `json:"reprocess,omitzero"`
	// DiscardLabel is the last value of DiscardEventTimeKey with which the job has run, or empty.
	DiscardLabel string `json:"discard_event_time,omitempty"`
	// Deletes lists the snapshots that are deleted when this snapshot completes.
	Deletes   []string   `json:"deletes,omitempty"`
	Operators []Operator `json:"operators"`
	Files     []File     `json:"files"`
	// Outside lists the byte fields that Store moved to a separate file. Load puts them back, so
	// other packages see an empty list.
	Outside []Outside `json:"outside,omitempty"`
	// Legacy is set by DecodeMetadata.
	Legacy Legacy `json:"-"`
}

// HasProgress reports whether the job has taken any snapshot other than an early checkpoint. m may be nil.
func (m *Metadata) HasProgress() bool { return m != nil && !m.OnlyEarly }

// Index finds the operators of a snapshot by their IDs. It is valid until the list of operators changes.
type Index struct {
	*Metadata
	byID map[string]*Operator
}

// NewIndex returns the index of m.
func NewIndex(m *Metadata) Index {
	x := Index{m, make(map[string]*Operator, len(m.Operators))}
	for i := range m.Operators {
		x.byID[m.Operators[i].ID] = &m.Operators[i]
	}
	return x
}

// Operator returns the operator with an ID, or an empty one if there is none.
func (x Index) Operator(id string) *Operator {
	if op := x.byID[id]; op != nil {
		return op
	}
	return &Operator{}
}

// Outside locates a byte field whose content is stored in a file next to _metadata.
type Outside struct {
	// Field is the JSON pointer (RFC 6901) to the field, which is empty.
	Field string `json:"field"`
	File  string `json:"file"`
	// Offset and Size are the byte range of the content in File.
	Offset int64 `json:"offset"`
	Size   int64 `json:"size"`
	// CRC is the CRC32C of the content.
	CRC uint32 `json:"crc32c"`
}

// File is a data file, a list file or a file of a backend, written by one subtask.
type File struct {
	// Name is relative to the directory of _metadata. It is either the name of a file in that
	// directory or a SharedName.
	Name string `json:"name"`
	Size int64  `json:"size"`
	// CRC is the CRC32C of the whole file.
	CRC uint32 `json:"crc32c"`
	// Pack is empty unless the file is stored as part of another file, from Offset on. It is the name of
	// that file, which is in the directory of Name.
	Pack   string `json:"pack,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	// Digest is the hexadecimal SHA-256 of a list file, by which writers recognize equal content. Other files have none.
	Digest string `json:"sha256,omitempty"`
}

// Operator is one operator's part of a snapshot.
type Operator struct {
	ID             string `json:"id"`
	Kind           string `json:"kind"`
	Parallelism    int    `json:"parallelism"`
	MaxParallelism int    `json:"max_parallelism,omitempty"`
	// RegroupedFrom is the max parallelism with which the subtasks ran, if their keys have since been regrouped, or 0.
	RegroupedFrom int `json:"regrouped_from,omitempty"`
	// KeyFormat is the format of the operator's keys, or nil if it has no keyed state.
	KeyFormat *codec.Format `json:"key_format,omitempty"`
	// States lists the keyed states with their formats.
	States []State `json:"states,omitempty"`
	// LSM is true if the writer has kept the keyed states in the lsm backend, whether or not a subtask has Native. It
	// is also true if an earlier release has not recorded the backend.
	LSM bool `json:"lsm,omitempty"`
	// JSONMembers describes the values of each state that is stored as JSON; see schema.JSONMembers.
	JSONMembers map[string][]string `json:"json_members,omitempty"`
	// Revision identifies the functions that have computed the state of an operator of a derived table. It is
	// empty for other operators, and in snapshots of earlier releases.
	Revision string `json:"revision,omitempty"`
	// Table is nil unless the operator emits or reloads the rows of a table, and in snapshots of earlier releases.
	Table *Table `json:"table,omitempty"`
	// Subtasks are in order of their index.
	Subtasks []Subtask `json:"subtasks"`
	// SplitFormat, EnumeratorFormat and CommittableFormat are the encodings of Subtask.Splits,
	// Enumerator and Committable.Data.
	SplitFormat       *codec.Format `json:"split_format,omitempty"`
	EnumeratorFormat  *codec.Format `json:"enumerator_format,omitempty"`
	CommittableFormat *codec.Format `json:"committable_format,omitempty"`
	Enumerator        []byte        `json:"enumerator,omitempty"`
	// StartPosition describes where the code of a source told it to begin, or is empty.
	StartPosition string `json:"start_position,omitempty"`
	// Input is the result of ability.Input.DescribeInput for a source. Earlier releases lack it.
	Input string `json:"input,omitempty"`
	// DecimalForm is the jobcontext.Decimals.Form of a source of upserts. Earlier releases lack it.
	DecimalForm string `json:"decimal_form,omitempty"`
	// KeysChecked is true for a source of upserts, unless it has jobcontext.ForReader.LegacyKeys.
	KeysChecked bool `json:"keys_checked,omitempty"`
	// Acknowledgments is empty unless the operator is a source that cannot read acknowledged input again.
	Acknowledgments Acknowledgments `json:"acknowledgments,omitempty"`
	// Committables lists the committables that are not known to be committed, including those of
	// earlier checkpoints, in checkpoint order.
	Committables []Committable `json:"committables,omitempty"`
}

// HasSplitTimes reports whether op, which may be nil, stores the event time of any split.
func (op *Operator) HasSplitTimes() bool {
	return op != nil && slices.ContainsFunc(op.Subtasks, func(s Subtask) bool {
		return s.EventTime != nil && len(s.EventTime.Splits)+len(s.EventTime.Unassigned) > 0
	})
}

// Acknowledgments says whether a source may have acknowledged records that a snapshot does not hold.
type Acknowledgments string

// The values are stored.
const (
	AcknowledgmentsContinue Acknowledgments = "continue"
	// AcknowledgmentsEnd marks the snapshot of a stop.
	AcknowledgmentsEnd Acknowledgments = "end"
)

// State describes a keyed state.
type State struct {
	Name   string       `json:"name"`
	Kind   string       `json:"kind"`
	Format codec.Format `json:"format"`
	Key    codec.Format `json:"key_format,omitzero"`
	Detail string       `json:"detail,omitempty"`
	TTL    bool         `json:"ttl,omitempty"`
	// EventTime is true if the times of the TTL are event times.
	EventTime bool `json:"ttl_in_event_time,omitempty"`
	// ItemSize is the size in bytes of each list element or map value, excluding its access time.
	// Format does not carry this size. It is 0 if the size varies, for other kinds of state, in
	// section headers and in older snapshots.
	ItemSize int `json:"item_size,omitempty"`
}

// Subtask is one subtask's part of an operator's snapshot.
type Subtask struct {
	Index int `json:"index"`
	// File is the data file with the operator's keyed state, "" if none.
	File string `json:"file,omitempty"`
	// Deltas lists the deltas that apply on top of File, oldest first. For the keys that a
	// delta lists as changed, it replaces the entries of all earlier files.
	Deltas []string `json:"increments,omitempty"`
	// Native is the keyed state in a backend's own format. It is used instead of File.
	Native *Native `json:"native,omitempty"`
	// Rewritten is empty unless later checkpoints may refer to the files with keyed state. Earlier releases lack it.
	Rewritten []Rewritten `json:"rewritten,omitempty"`
	Unkeyed
}

// Unkeyed is what a subtask stores besides its keyed state. An operator fills it at the barrier, and it goes into the
// metadata unchanged. In JSON, its members are those of the Subtask.
type Unkeyed struct {
	// Lists holds the subtask's operator (non-keyed) state.
	Lists []ListState `json:"lists,omitempty"`
	// Splits holds the encoded splits of a source reader.
	Splits [][]byte `json:"splits,omitempty"`
	// EventTime is nil unless the subtask has a strategy that makes watermarks and its input continues, and in
	// snapshots of earlier releases.
	EventTime *splittime.Saved `json:"event_time,omitempty"`
	// Watermark is the event time of the subtask, or nil if the operator tracks none. After a
	// restore it decides which records are late and which timers are due.
	Watermark *int64 `json:"watermark,omitempty"`
	// MaxEventTime is the highest event time that a keyed subtask has received or restored. It is
	// math.MinInt64 if there is none, and nil if it is unknown.
	MaxEventTime *int64 `json:"max_event_time,omitempty"`
	// Interrupted is true if timers up to Watermark had yet to fire. Without a Watermark it marks a subtask that must
	// not limit the watermark of a restore: it had reached the final watermark but had not ended, or it is an idle
	// asynchronous operator.
	Interrupted bool `json:"interrupted,omitempty"`
	// Ended is true if the subtask's input had ended and was fully processed.
	Ended bool `json:"ended,omitempty"`
	// Loaded is true if an operator depends on the initial load of an unbounded source, and the
	// subtask had emitted it.
	Loaded bool `json:"loaded,omitempty"`
	// LoadedOnce is like Loaded, for a source that is bounded or may reload. It applies only to a drain.
	LoadedOnce bool `json:"loaded_once,omitempty"`
	// Waiting is the number of records that wait in keyed state for a retry. It is nil unless the operator has the
	// option stream.AsyncRetryLater, and if the number is unknown.
	Waiting *int64 `json:"waiting,omitempty"`
	// Expiry is nil unless the operator has event-time windows, and in snapshots of earlier releases.
	Expiry *Expiry `json:"expiry,omitempty"`
	// Downtimes is empty unless the subtask has state with a time to live, and had yet to catch up after a restore.
	Downtimes Downtimes `json:"downtimes,omitempty"`
	// ExpiredUntil is the event time at which the state with a time to live in event time was expired. It is nil without
	// such state, and before the first watermark.
	ExpiredUntil *int64 `json:"expired_until,omitempty"`
	// ReadUntil is the time of the wall clock up to which Dedupe had received all that was written to its sources. It is
	// nil for other operators, and in snapshots of earlier releases.
	ReadUntil *int64 `json:"read_until,omitempty"`
	// RecordNames is jobcontext.RecordNames.All for a source. It is nil in snapshots of earlier releases.
	RecordNames map[string][]string `json:"record_names,omitempty"`
	// Published is nil unless the operator is a sink.
	Published *Published `json:"published,omitempty"`
}

// AsyncKind is the Operator.Kind of stream.AsyncMap and stream.KeyedAsyncMap.
const AsyncKind = "async-map"

// HasWaiting reports whether records may wait for a retry in the keyed state of the operator.
func (op *Operator) HasWaiting() bool {
	mayWait := func(s Subtask) bool { return s.Waiting == nil || *s.Waiting > 0 }
	return op.Kind == AsyncKind && len(op.States) > 0 && slices.ContainsFunc(op.Subtasks, mayWait)
}

// Expiry bounds the expired windows of a subtask. Each bound is the last millisecond of a window.
type Expiry struct {
	// Closed bounds the windows that take no more records. It is valid only with the watermark.
	Closed int64 `json:"closed"`
	// Removed bounds the windows whose records have been removed, in any run of the job.
	Removed int64 `json:"removed"`
}

// NoExpiry returns the bounds that include no window.
func NoExpiry() Expiry { return Expiry{math.MinInt64, math.MinInt64} }

// MaxEventTime returns the highest event time of the subtasks, or math.MinInt64. exact is false if the
// watermark had to stand in for the time of a subtask.
func MaxEventTime(subtasks []Subtask) (millis int64, exact bool) {
	millis, exact = math.MinInt64, len(subtasks) > 0
	for _, s := range subtasks {
		if t := cmp.Or(s.MaxEventTime, s.Watermark); t != nil {
			millis = max(millis, *t)
		}
		exact = exact && s.MaxEventTime != nil
	}
	return millis, exact
}

// Native is the keyed state of one subtask of an operator, stored as the backend's own files.
type Native struct {
	// Format names the backend's format and its version, such as "pebble/1".
	Format string `json:"format"`
	// States lists the operator's states in the order in which the files store them.
	States []State      `json:"states,omitempty"`
	Files  []NativeFile `json:"files"`
}

// NativeFile is one file of a backend.
type NativeFile struct {
	// Local is the file's name in the backend's directory.
	Local string `json:"local"`
	// File is the file's name in Metadata.Files.
	File string `json:"file"`
}

// ListKind selects how the items of a ListState are redistributed when the parallelism changes. The
// values are stored.
type ListKind string

const (
	// EvenSplit divides the items of all subtasks evenly.
	EvenSplit ListKind = ""
	// UnionList gives every subtask the items of all subtasks.
	UnionList ListKind = "union"
	// BroadcastMap is a map that is identical in all subtasks. It is stored as one item of
	// alternating keys and values (see AppendItem), or as no item if the map is empty.
	BroadcastMap ListKind = "broadcast"
	// RawParts are items that the user function encodes itself. They are divided evenly.
	RawParts ListKind = "raw"
)

// ChangedKeys and AllKeys are section kinds that only appear in deltas. A ChangedKeys section lists,
// sorted by (hash, encoded key), the keys of one operator and key group whose entries in older files
// are obsolete, unless the delta patches them. An AllKeys section has no entries and makes all keys
// obsolete.
const (
	ChangedKeys = "changed-keys"
	AllKeys     = "all-keys"
)

// MapPatchKind is the kind of a delta's section that holds patches (see MapPatches) to the maps of
// a state in older files. A Chain applies them and returns no such section.
const MapPatchKind = "map-patch"

// RawKind is the kind of a keyed State that the user function encodes itself. Each of its sections
// holds one entry without a key.
const RawKind = "raw"

// ListState is one operator (non-keyed) state of a subtask.
type ListState struct {
	Name   string       `json:"name"`
	Kind   ListKind     `json:"kind,omitempty"`
	Format codec.Format `json:"format"`
	// Key is the format of the keys of a BroadcastMap.
	Key   codec.Format `json:"key_format,omitzero"`
	Items [][]byte     `json:"items"`
	// Files holds the items of a large state, in order. Items is then empty.
	Files []ListFile `json:"files,omitempty"`
}

// Committable is the data that a sink's committer needs to commit the output of one subtask for one
// checkpoint.
type Committable struct {
	Checkpoint int64  `json:"checkpoint"`
	Subtask    int    `json:"subtask"`
	Data       []byte `json:"data"`
}
