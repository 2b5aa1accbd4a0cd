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

// tableNotes describes which calls of package table a restore reloads or computes again, and which keep their
// rows. Calls with the same reason share a note. A restore by the same executable with the same flags usually has no note.
func tableNotes(r *worker.Restored, g *graph.Graph) (notes []change.Note) {
	var calls []string
	reasonOf := map[string]change.Note{}
	for _, n := range g.Nodes {
		if reason := tableReason(r, n); reason.Text != "" {
			if _, listed := reasonOf[n.CallID()]; !listed {
				calls = append(calls, n.CallID())
			}
			reasonOf[n.CallID()] = reason // The last operator of a call has its results.
		}
	}
	var reasons []change.Note
	ids := map[change.Note][]string{}
	for _, call := range calls {
		reason := reasonOf[call]
		if ids[reason] == nil {
			reasons = append(reasons, reason)
		}
		ids[reason] = append(ids[reason], strconv.Quote(call))
	}
	for _, reason := range reasons {
		notes = append(notes, reason.Kind.Notef("the rows of %s %s", strings.Join(ids[reason], ", "), reason.Text))
	}
	return notes
}

// tableReason completes a sentence about the rows of an operator. Its text is empty if there is nothing to say.
func tableReason(r *worker.Restored, n *graph.Node) change.Note {
	op, v := r.Operator(n.ID), r.Table(n.ID)
	switch {
	case v.Reloads && n.Storage.Replayable:
		return change.Info.Notef("are reloaded if the source still has them (%s); table sinks and live reads wait for that", v.Loss.Cause)
	case v.Reloads:
		return change.Info.Notef("are reloaded from the database, because the stored rows may not be whole (%s); table sinks and live reads wait for that", v.Loss.Cause)
	case v.RepeatsOffsets:
		return change.Info.Notef("have times that an earlier release has stored with an offset but without a zone; " +
			"a function that needs the rules of a zone, as AddDate does, must first call In")
	case n.Revision == "", op == nil && v.Lossy == nil:
		return change.Note{}
	case v.Lossy == nil, op != nil && !v.Outdated:
		return change.Note{Text: revisionReason(op.Revision, n.Revision)}
	}
	loss := fmt.Sprintf("the stored rows of %q may not be whole (%s)", v.Lossy.CallID(), r.Table(v.Lossy.ID).Loss.Cause)
	const risk = "a result that depends on the difference is wrong until the source sends its row again"
	switch {
	case op == nil:
		return change.Warning.Notef("are computed for the first time, although %s; %s", loss, risk)
	case v.Recomputed:
		return change.Warning.Notef("are computed again for %s, although %s; %s", versionOrNone(n.Revision), loss, risk)
	}
	return change.Caution.Notef("are kept, because %s; a changed function applies only to the rows that change afterwards; "+
		"if no function depends on the difference, give %q a new table.Version to compute them again, and otherwise start with --fresh", loss, v.Lossy.CallID())
}

// revisionReason is tableReason for an operator about which its revisions decide.
func revisionReason(stored, wanted string) string {
	const again, waits = "are computed again, because ", "; live reads and the first checkpoint wait for that"
	switch {
	case stored == wanted && graph.IsVersion(wanted):
		return "are kept, because they still have " + wanted + "; a changed function applies only to the rows that change afterwards"
	case stored == wanted:
		return ""
	case graph.IsVersion(stored) || graph.IsVersion(wanted):
		return again + "the snapshot has " + versionOrNone(stored) + " and the job has " + versionOrNone(wanted) + waits
	case graph.SameExecutable(stored, wanted):
		return again + "the job's flags or its program's arguments have changed" + waits + "; table.Version avoids it"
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
