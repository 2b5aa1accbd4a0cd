package stage

import (
	"context"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// A host uses these interfaces to check a snapshot before an attempt records the restore in the
// ledger. After that, returning to another snapshot has a cost.

// RestoreChecker is a Factory that checks whether its operator can restore a snapshot, as far as
// the metadata shows. The operator applies the same checks when it opens.
type RestoreChecker interface {
	CheckRestore(op *snapshot.Operator) error
}

// RestoreNoter is a Factory that describes how stored state would be converted, provided that
// CheckRestore accepts it.
type RestoreNoter interface {
	RestoreNotes(op *snapshot.Operator) []change.Note
	// NewFields returns the notes about the fields that the stored values lack, also those that may be renamed.
	NewFields(op *snapshot.Operator) []change.Note
	// Completeness states which results do not depend on the records that these subtasks have received.
	Completeness(stored []snapshot.Subtask) string
	// NewBroadcastStates returns the names of the declared broadcast states that op lacks. op may be nil.
	NewBroadcastStates(op *snapshot.Operator) []string
	// JSONMembers returns snapshot.Operator.JSONMembers, for the notes of a later restore.
	JSONMembers() map[string][]string
}

// StateDeclarer is a Factory that reports by name which keyed states, timers and operator states
// its operator declares. A factory without this interface declares no state.
type StateDeclarer interface {
	DeclaresState(name string) bool
}

// Inspector is a Committer that can predict the outcome of a commit.
type Inspector interface {
	// Inspect returns the error that Commit would return, and changes nothing. It returns nil if
	// the outcome cannot be known without committing.
	Inspect(ctx context.Context, committables [][]byte) error
}

// FormatReporter is a Committer that knows the format of the committables that it can commit.
type FormatReporter interface {
	CommittableFormat() codec.Format
}
