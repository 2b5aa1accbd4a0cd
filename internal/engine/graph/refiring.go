package graph

import (
	"fmt"

	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// This file has the rules for the results of windows that fire more than once; see repeats.go.

// refire reports whether the output has results that replace earlier ones.
func (r results) refire() bool { return r.areOfAllFirings() && r.Windows.Refires }

// merge reports whether a result can replace those of other windows. Sessions in processing time only grow.
func (r results) merge() bool {
	return hasEventTimeWindows(r.Node) && r.Windows.Assigner.Spec().Kind == windowkind.Session
}

// refiringMistake implements repetition.mistake.
func (r results) refiringMistake(to *Node) string {
	switch {
	case to.Role == Sink:
		return r.obsoleteRows(to)
	case !to.sums() && !to.ranks() && !to.hasStatistic():
		return ""
	case r.Windows.Retracts:
		return r.keptRetractions(to)
	}
	return r.countedAgain(to)
}

// obsoleteRows is the mistake of a sink that keeps the rows of replaced results. A retraction can cancel or delete
// such a row.
func (r results) obsoleteRows(sink *Node) string {
	const upsert = "upsert the rows with postgres.UpsertInto in postgres.MultiSink, or with postgres.UpsertSink"
	retract := fmt.Sprintf("pass stream.Retract to %q, and delete the rows of the retractions, as postgres.DeleteWhen does",
		r.Label())
	switch writes := sink.writes(); {
	case r.Windows.Retracts:
	case writes == ability.Inserts && r.merge():
		return fmt.Sprintf("it inserts a row for every result of %q, whose sessions can fire again and merge; %s; also %s",
			r.Label(), upsert, retract)
	case writes == ability.Inserts:
		return fmt.Sprintf("it inserts a row for every result of %q, whose windows can fire more than once; %s",
			r.Label(), upsert)
	case writes == ability.Upserts && r.merge():
		return fmt.Sprintf("it keeps the rows of the sessions of %q that fire and then merge; %s", r.Label(), retract)
	}
	return ""
}

// keptRetractions is the mistake of an aggregate that takes a retraction for a result. Without stream.LatestBy, a sum
// can subtract it, but a ranking cannot.
func (r results) keptRetractions(to *Node) string {
	canStandAlone := r.merge() || r.Windows.LosesResults
	switch {
	case to.keepsLatest() && canStandAlone && !to.Windows.Deletes:
		return fmt.Sprintf("it keeps the retractions of %q as records; pass it stream.DeleteWhen too", r.Label())
	case !to.keepsLatest() && to.ranks():
		return fmt.Sprintf("it ranks the retractions of %q as records; rank in event-time windows with stream.LatestBy "+
			"and stream.DeleteWhen", r.Label())
	}
	return ""
}

// countedAgain is the mistake of an aggregate that also counts the results which later ones replace.
func (r results) countedAgain(to *Node) string {
	retract := fmt.Sprintf("pass stream.Retract to %q", r.Label())
	andDelete := fmt.Sprintf("%s, and stream.LatestBy with stream.DeleteWhen to %q", retract, to.Label())
	var remedy string
	switch {
	case !hasEventTimeWindows(r.Node):
		remedy = "wrap their trigger in window.Purging, so that each record is in only one result"
	case !hasEventTimeWindows(to):
		remedy = retract + " and subtract the retracted results, or aggregate in event-time windows with stream.LatestBy"
	case r.merge():
		remedy = "sessions merge, so " + andDelete
	case r.Windows.LosesResults:
		remedy = "a window whose records are all deleted has no result that replaces the earlier one, so " + andDelete
	case !to.keepsLatest():
		remedy = fmt.Sprintf("pass stream.LatestBy to %q, so that a later result replaces the earlier one", to.Label())
	default:
		return ""
	}
	if hasEventTimeWindows(to) && to.Windows.Lateness < r.Windows.Lateness {
		remedy += fmt.Sprintf(", and give it stream.AllowedLateness of at least %v", r.Windows.Lateness)
	}
	return fmt.Sprintf("it counts every result of %q, whose windows can fire more than once; %s", r.Label(), remedy)
}

func (n *Node) keepsLatest() bool { return n.Windows != nil && n.Windows.KeepsLatest }
