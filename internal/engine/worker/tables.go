package worker

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
)

// matchTables finds the tables that must repeat their rows for a new operator. It refuses a stored
// operator that reads a new table, because that table would never delete the rows of the former input.
func (r *Restored) matchTables(g *graph.Graph) error {
	isNew := func(n *graph.Node) bool { return r.ops[n.ID] == nil || len(r.ops[n.ID].States) == 0 }
	var errs []error
	r.repeatRows = map[string]bool{}
	for _, n := range slices.Backward(g.Nodes) {
		inputs := n.TableInputs()
		if isNew(n) || r.repeatRows[n.ID] && n.Rows == graph.DerivedRows {
			for _, in := range inputs {
				r.repeatRows[in.ID] = true
			}
		}
		if i := slices.IndexFunc(inputs, isNew); i >= 0 && !isNew(n) {
			errs = append(errs, fmt.Errorf("%s holds rows of operator %q, but not of its input %q, so obsolete rows would stay: "+
				"give new ids to that operator and the tables after it and pass --allow-non-restored-state, or start with --fresh; "+
				"in both cases empty the destinations of those tables first", r.name, n.ID, inputs[i].ID))
		}
	}
	return errors.Join(errs...)
}
