package master

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// refuseRenames returns an error for each field that may have been renamed, and whose values the restore would lose.
func refuseRenames(r *worker.Restored, g *graph.Graph, o worker.RestoreOptions) error {
	if o.AllowNonRestoredState {
		return nil
	}
	var errs []error
	for _, n := range g.Nodes {
		noter, ok := n.Body.(stage.RestoreNoter)
		if !ok || r.Operator(n.ID) == nil {
			continue
		}
		errs = append(errs, worker.Guard(func() error {
			return change.RenameRefusal(operatorNotes(r, n, noter), "pass --allow-non-restored-state to drop its values")
		}))
	}
	return errors.Join(errs...)
}

// operatorNotes returns the notes of a stored operator. A renamed field has none if the operator gets all its rows again.
func operatorNotes(r *worker.Restored, n *graph.Node, noter stage.RestoreNoter) []change.Note {
	notes := noter.RestoreNotes(r.Operator(n.ID))
	isRename := func(note change.Note) bool { return note.Kind == change.Renamed }
	if n.Revision != "" && slices.ContainsFunc(notes, isRename) {
		r.NoteProvisional() // Whether a table is computed again can differ between checkpoints.
	}
	// The source of a table that can be reloaded does so for each new field that reads a column.
	if r.Table(n.ID).Recomputed || r.Table(n.ID).Reloads || n.Storage.Reloadable != "" {
		return slices.DeleteFunc(notes, isRename)
	}
	return notes
}
