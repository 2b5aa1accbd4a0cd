package worker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/tableinputs"
)

// Recomputes reports whether a stored operator of a table has another revision now, and therefore receives all
// rows of its inputs again.
func (r *Restored) Recomputes(operator string) bool { return r.recomputed[operator] }

// RepeatsRows reports whether any table repeats its rows. r may be nil.
func (r *Restored) RepeatsRows() bool { return r != nil && len(r.repeatRows) > 0 }

// matchTables finds the tables that must repeat their rows for an operator that is new or has another revision.
// It refuses a stored operator that reads another table, because that table would never delete the rows of
// the former input.
func (r *Restored) matchTables(g *graph.Graph) error {
	isNew := func(n *graph.Node) bool {
		op := r.ops[n.ID]
		return op == nil || len(op.States) == 0 && (n.Keyed || op.Kind != n.Kind)
	}
	var errs []error
	r.repeatRows, r.recomputed = map[string]bool{}, map[string]bool{}
	for _, n := range slices.Backward(g.Nodes) {
		inputs := n.TableInputs()
		if !isNew(n) && len(inputs) > 0 && r.ops[n.ID].Revision != n.Revision {
			r.recomputed[n.ID], r.repeatRows[n.ID] = true, true
		}
		if isNew(n) || r.recomputed[n.ID] || r.repeatRows[n.ID] && n.Rows == graph.DerivedRows {
			for _, in := range inputs {
				r.repeatRows[in.ID] = true
			}
		}
		if isNew(n) {
			continue
		}
		var ids []string
		for _, in := range inputs {
			ids = append(ids, in.ID)
		}
		stored, known := tableinputs.Stored(r.ops[n.ID])
		if i := slices.IndexFunc(inputs, isNew); i >= 0 {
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
