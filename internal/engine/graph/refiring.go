package graph

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// aggregatingKinds are the kinds of operators that count each of their records, also one that should replace another.
var aggregatingKinds = []string{"aggregate", "running-aggregate", "running-top", "reduce"}

// refiringWarnings names the aggregates that would count anything but the latest result of each window.
func (g *Graph) refiringWarnings() (warnings []string) {
	for _, n := range g.Nodes {
		if !slices.Contains(aggregatingKinds, n.Kind) {
			continue
		}
		for _, from := range inputsThat(results.refire, n, map[results]bool{}) {
			for _, problem := range []string{from.repetitions(n), from.lateUpdates(n)} {
				if problem != "" {
					warnings = append(warnings, fmt.Sprintf("%s: %s %q %s", site(n), kind(n), n.Label(), problem))
				}
			}
		}
	}
	return warnings
}

// results is an output of a node.
type results struct {
	*Node
	tag string
}

// refire reports whether the output has the results of windows with Refires.
func (r results) refire() bool { return r.areOfWindows() && r.Windows.Refires }

// areOfWindows reports whether the output has the results of windows, as opposed to their late or bad records.
func (r results) areOfWindows() bool {
	if r.Windows == nil {
		return false
	}
	_, hasFailures := r.Failures.Outputs[r.tag]
	return r.tag == "" || (!hasFailures && !slices.Contains(r.Windows.LateTags[:], r.tag))
}

func (r results) areRetracted() bool { return r.Windows.Retracts && r.tag == "" }

// inputsThat returns the results that have a property and reach n through operators without state. An operator with
// state may remove the repetitions itself.
func inputsThat(has func(results) bool, n *Node, seen map[results]bool) (found []results) {
	for _, e := range n.Inputs {
		from := results{e.From, e.Tag}
		if seen[from] {
			continue
		}
		seen[from] = true
		if has(from) {
			found = append(found, from)
		} else if e.Tag == "" && (!from.Stateful || from.Asynchronous) {
			found = append(found, inputsThat(has, e.From, seen)...)
		}
	}
	return found
}

func hasEventTimeWindows(n *Node) bool {
	return n.Windows != nil && n.Windows.Assigner.Spec().EventTime()
}

// repetitions says why an aggregate counts replaced results and names the remedy, or returns "".
func (r results) repetitions(to *Node) string {
	keepsLatest := to.Windows != nil && to.Windows.KeepsLatest
	if r.areRetracted() {
		if keepsLatest && !to.Windows.Deletes {
			return fmt.Sprintf("keeps the retractions of %q as records; pass it stream.DeleteWhen too", r.Label())
		}
		return ""
	}
	retract := fmt.Sprintf("pass stream.Retract to %q", r.Label())
	if r.tag != "" {
		retract = "emit them to the main output and " + retract
	}
	andDelete := fmt.Sprintf("%s, and stream.LatestBy with stream.DeleteWhen to %q", retract, to.Label())
	var remedy string
	switch {
	case !hasEventTimeWindows(r.Node):
		remedy = "wrap their trigger in window.Purging, so that each record is in only one result"
	case !hasEventTimeWindows(to):
		remedy = retract + " and subtract the retracted results, or aggregate in event-time windows with stream.LatestBy"
	case r.Windows.Assigner.Spec().Kind == windowkind.Session:
		remedy = "sessions merge, so " + andDelete
	case r.Windows.Deletes:
		remedy = "a window whose records are all deleted may have no result that replaces the earlier one, so " + andDelete
	case !keepsLatest:
		remedy = fmt.Sprintf("pass stream.LatestBy to %q, so that a later result replaces the earlier one", to.Label())
	default:
		return ""
	}
	return fmt.Sprintf("counts every result of %q, whose windows can fire more than once; %s", r.Label(), remedy)
}

// lateUpdates is like repetitions, for an aggregate that takes replacements but closes its windows before the last.
func (r results) lateUpdates(to *Node) string {
	if !hasEventTimeWindows(to) || to.Windows.Lateness >= r.Windows.Lateness {
		return ""
	}
	if !to.Windows.KeepsLatest && !r.areRetracted() {
		return ""
	}
	return fmt.Sprintf("can drop the updated results of %q as late; pass it stream.AllowedLateness with at least %v",
		r.Label(), r.Windows.Lateness)
}
