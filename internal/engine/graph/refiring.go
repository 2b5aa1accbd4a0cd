package graph

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// aggregatingKinds are the kinds of operators that count each of their records, also one that should replace another.
var aggregatingKinds = []string{"aggregate", "running-aggregate", "running-top", "reduce"}

// refiringWarnings names the aggregates that would count several results of one window.
func (g *Graph) refiringWarnings() (warnings []string) {
	for _, n := range g.Nodes {
		if !slices.Contains(aggregatingKinds, n.Kind) {
			continue
		}
		for _, from := range refiringInputs(n, map[*Node]bool{}) {
			if remedy := refiringRemedy(from, n); remedy != "" {
				warnings = append(warnings, fmt.Sprintf(
					"%s: %s %q counts every result of %q, whose windows can fire more than once; %s",
					site(n), kind(n), n.Label(), from.Label(), remedy))
			}
		}
	}
	return warnings
}

// refiringInputs returns the windows with Refires whose results reach n through operators without state. An operator
// with state may remove the repetitions itself.
func refiringInputs(n *Node, seen map[*Node]bool) (found []*Node) {
	for _, e := range n.Inputs {
		if e.Tag != "" || seen[e.From] {
			continue
		}
		seen[e.From] = true
		if w := e.From.Windows; w != nil && w.Refires {
			found = append(found, e.From)
		} else if !e.From.Stateful || e.From.Asynchronous {
			found = append(found, refiringInputs(e.From, seen)...)
		}
	}
	return found
}

// refiringRemedy returns how an aggregate can count only the latest result of each window, or "" if it does.
func refiringRemedy(from, to *Node) string {
	switch windows := from.Windows.Assigner.Spec(); {
	case !windows.EventTime():
		return "wrap their trigger in window.Purging, so that each record is in only one result"
	case to.Windows == nil || !to.Windows.Assigner.Spec().EventTime():
		return fmt.Sprintf("pass stream.Retract to %q and subtract the retracted results, "+
			"or aggregate in event-time windows with stream.LatestBy", from.Label())
	case windows.Kind == windowkind.Session:
		return fmt.Sprintf("sessions merge, so pass stream.Retract to %q, and stream.LatestBy with stream.DeleteWhen to %q",
			from.Label(), to.Label())
	case !to.Windows.KeepsLatest:
		return fmt.Sprintf("pass stream.LatestBy to %q, so that a later result replaces the earlier one", to.Label())
	}
	return ""
}
