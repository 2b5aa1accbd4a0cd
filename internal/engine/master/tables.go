package master

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/worker"
)

// tableNotes describes which calls of package table a restore computes again, and which keep their rows because
// of a version. Calls with the same reason share a note. A restore by the same executable has no note.
func tableNotes(r *worker.Restored, g *graph.Graph) (notes []string) {
	var reasons []string
	ids := map[string][]string{}
	for _, n := range g.Nodes {
		op := r.Operator(n.ID)
		if op == nil || n.Revision == "" {
			continue
		}
		reason, id := tableReason(op.Revision, n.Revision), strconv.Quote(n.CallID())
		if reason == "" || slices.Contains(ids[reason], id) {
			continue
		}
		if ids[reason] == nil {
			reasons = append(reasons, reason)
		}
		ids[reason] = append(ids[reason], id)
	}
	for _, reason := range reasons {
		notes = append(notes, fmt.Sprintf("the rows of %s %s", strings.Join(ids[reason], ", "), reason))
	}
	return notes
}

// tableReason completes a sentence about the rows of an operator, or returns "".
func tableReason(stored, wanted string) string {
	const again, waits = "are computed again, because ", "; live reads and the first checkpoint wait for that"
	switch {
	case stored == wanted && graph.IsVersion(wanted):
		return "are kept, because they still have " + wanted + "; a changed function applies only to the rows that change afterwards"
	case stored == wanted:
		return ""
	case graph.IsVersion(stored) || graph.IsVersion(wanted):
		return again + "the snapshot has " + versionOrNone(stored) + " and the job has " + versionOrNone(wanted) + waits
	}
	return again + "another executable wrote the snapshot" + waits + "; table.Version avoids it"
}

func versionOrNone(revision string) string {
	if graph.IsVersion(revision) {
		return revision
	}
	return "no version"
}

// withoutIncomplete removes the notes that do not hold for an operator that receives all its rows again.
func withoutIncomplete(notes []change.Note) []change.Note {
	return slices.DeleteFunc(notes, func(n change.Note) bool { return n.Kind == change.Incomplete })
}
