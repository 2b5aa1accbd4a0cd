package worker

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/tableinputs"
)

// Table returns the verdict on an operator of the job. It is zero outside tables.
func (r *Restored) Table(operator string) TableVerdict { return r.tables[operator].TableVerdict }

// repeats returns stage.Restore.RepeatRows.
func (r *Restored) repeats(operator string) bool {
	s := r.tables[operator]
	return s != nil && s.repeats
}

// RepeatsRows reports whether any table repeats its rows. r may be nil.
func (r *Restored) RepeatsRows() bool {
	return r != nil && slices.ContainsFunc(slices.Collect(maps.Keys(r.tables)), r.repeats)
}

// Reload is what a source must deliver again.
type Reload struct {
	// Tables is jobcontext.Values.Reload, and Need is jobcontext.Values.ReloadNeed.
	Tables []string
	Need   string
}

// Reloads returns what a source must deliver again. r may be nil.
func (r *Restored) Reloads(source *graph.Node) Reload {
	if r == nil {
		return Reload{}
	}
	return r.reloads[source.ID]
}

// newFields returns the notes about the fields that the stored rows of a replayable table lack.
func (r *Restored) newFields(n *graph.Node) (notes []change.Note) {
	if !n.Storage.Replayable || r.isNew(n) {
		return nil
	}
	if noter, ok := n.Body.(stage.RestoreNoter); ok {
		_ = Guard(func() error { // The check of the restore meets the same panic, and reports it.
			notes = noter.NewFields(r.ops[n.ID])
			return nil
		})
	}
	return notes
}

// isNew reports whether the snapshot lacks the state of an operator.
func (r *Restored) isNew(n *graph.Node) bool {
	op := r.ops[n.ID]
	return op == nil || len(op.States) == 0 && (n.Keyed || op.Kind != n.Kind)
}

// matchTables refuses a stored operator that reads another table, because that table would never delete the rows
// of the former input.
func (r *Restored) matchTables(g *graph.Graph) error {
	var errs []error
	for _, n := range slices.Backward(g.Nodes) {
		if r.isNew(n) {
			continue
		}
		inputs := n.TableInputs()
		var ids []string
		for _, in := range inputs {
			ids = append(ids, in.ID)
		}
		stored, known := tableinputs.Stored(r.ops[n.ID])
		if i := slices.IndexFunc(inputs, r.isNew); i >= 0 {
			errs = append(errs, fmt.Errorf("%s holds rows of operator %q, but not of its input %q, %s", r.name, n.ID, inputs[i].ID, obsoleteRows))
		} else if known && !slices.Equal(stored, ids) {
			errs = append(errs, fmt.Errorf("%s holds rows of operator %q from the tables %q, but it now reads %q, %s", r.name, n.ID, stored, ids, obsoleteRows))
		}
	}
	return errors.Join(errs...)
}

const obsoleteRows = "so obsolete rows would stay: " +
	"give new ids to that operator and the tables after it and pass --allow-non-restored-state, or start with --fresh; " +
	"in both cases empty the destinations of those tables first"
