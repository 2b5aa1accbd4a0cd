package master

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// This file finds the lookups that would start empty: their state is not in the snapshot, and their values come from a
// source that resumes from it.

// An operator with state between the source and the lookup, such as Dedupe, could hold back the repeated records.
const emptyLookup = "operator %q: %s is not in the snapshot: it begins empty, and does not get the records that were " +
	"already read from %s; to read them again, give a new id to each such source and to each operator with state " +
	"between it and this operator, and restore with --allow-non-restored-state"

// checkLookups returns an error for each lookup that would start empty, unless o accepts that.
func checkLookups(r *worker.Restored, g *graph.Graph, o worker.RestoreOptions) error {
	if o.AllowNonRestoredState {
		return nil
	}
	var errs []error
	for _, n := range g.Nodes {
		for _, text := range describeEmpty(r, n, append(newBroadcastStates(r, n), newValues(r, n)...)) {
			errs = append(errs, fmt.Errorf("%s; with that flag alone, the operator starts without those records", text))
		}
	}
	return errors.Join(errs...)
}

// broadcastNotes names each broadcast state that starts empty; restoreNotes names new operators. No stored value is
// dropped or misread, so the notes do not fail a strict check.
func broadcastNotes(r *worker.Restored, g *graph.Graph) (notes []change.Note) {
	for _, n := range g.Nodes {
		for _, text := range describeEmpty(r, n, newBroadcastStates(r, n)) {
			notes = append(notes, change.Incomplete.Notef("%s", text))
		}
	}
	return notes
}

// newBroadcastStates describes the broadcast states of a node that the snapshot lacks.
func newBroadcastStates(r *worker.Restored, n *graph.Node) (states []string) {
	if noter, ok := n.Body.(stage.RestoreNoter); ok {
		for _, name := range noter.NewBroadcastStates(r.Operator(n.ID)) {
			states = append(states, "broadcast state "+strconv.Quote(name))
		}
	}
	return states
}

// newValues is newBroadcastStates for a join that stores values, or an operator that begins a table.
func newValues(r *worker.Restored, n *graph.Node) []string {
	switch {
	case r.Operator(n.ID) != nil, isLoadedBySource(r, n):
	case n.StoresValues:
		return []string{"the state with its values"}
	case n.BeginsTable():
		return []string{"its table"}
	}
	return nil
}

// isLoadedBySource reports whether n is a new table whose source delivers all its rows, as that of PostgreSQL does.
func isLoadedBySource(r *worker.Restored, n *graph.Node) bool {
	return n.Storage.Reloadable != "" && r.Operator(n.ID) == nil
}

// describeEmpty returns a text for each new state of a node, if its values come from a resumed source.
func describeEmpty(r *worker.Restored, n *graph.Node, states []string) (texts []string) {
	if len(states) == 0 {
		return nil
	}
	sources := resumedValueSources(r, n)
	if len(sources) == 0 {
		return nil
	}
	for _, state := range states {
		texts = append(texts, fmt.Sprintf(emptyLookup, n.ID, state, strings.Join(sources, ", ")))
	}
	return texts
}

// resumedValueSources describes the sources of a lookup's values whose earlier records it will not receive.
func resumedValueSources(r *worker.Restored, lookup *graph.Node) (names []string) {
	var upstream []*graph.Node
	follow := func(e graph.Edge) {
		if !slices.Contains(upstream, e.From) {
			upstream = append(upstream, e.From)
		}
	}
	for _, e := range lookup.Inputs {
		if e.Second || lookup.BeginsTable() {
			follow(e)
		}
	}
	for i := 0; i < len(upstream); i++ {
		n := upstream[i]
		if isLoadedBySource(r, n) {
			continue
		}
		stored := r.Operator(n.ID) != nil
		if n.Role == graph.Source && stored {
			names = append(names, "source "+strconv.Quote(n.ID))
		}
		for _, e := range n.Inputs {
			// Tables repeat their rows for a new operator.
			getsAllRows := n.Stateful && !stored && e.From.Rows != graph.NoRows
			if !getsAllRows {
				follow(e)
			}
		}
	}
	return names
}
