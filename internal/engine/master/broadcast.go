package master

import (
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
)

// broadcastNotes names each new broadcast state that misses the records which its sources have already read. No stored
// value is dropped or misread, so the notes do not fail a strict check.
func broadcastNotes(r *worker.Restored, g *graph.Graph) (notes []change.Note) {
	for _, n := range g.Nodes {
		noter, ok := n.BodyIn(r.JSONForm).(stage.RestoreNoter)
		if !ok {
			continue
		}
		for _, state := range noter.NewBroadcastStates(r.Operator(n.ID)) {
			if sources := resumedBroadcastSources(r, n); len(sources) > 0 {
				notes = append(notes, change.Incomplete.Notef(newBroadcastNote, n.ID, state, strings.Join(sources, ", ")))
			}
		}
	}
	return notes
}

// An operator with state between the source and the function, such as Dedupe, could hold back the repeated records.
const newBroadcastNote = "operator %q: broadcast state %q is not in the snapshot: it begins empty, and does not get " +
	"the records that were already read from %s; to read them again, give a new id to each such source and to each " +
	"operator with state between it and this operator, and restore with --allow-non-restored-state"

// resumedBroadcastSources describes the sources of a node's second input that resume from the snapshot.
func resumedBroadcastSources(r *worker.Restored, n *graph.Node) (names []string) {
	for _, e := range n.Inputs {
		if !e.Second {
			continue
		}
		for _, source := range e.From.Sources() {
			if name := "source " + strconv.Quote(source.ID); r.Operator(source.ID) != nil && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}
