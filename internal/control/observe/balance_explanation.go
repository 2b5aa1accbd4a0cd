package observe

import (
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/health"
)

const (
	inTransit   = "Any other difference is records in transit, or in transit when an attempt failed."
	byFunction  = "The function emits any number of results for a record."
	byProcess   = "The function emits any number of results for a record or a timer, and may keep records in state."
	byWindow    = "Out counts the results of windows. Records wait in state until their window fires."
	byUpdate    = "Out counts updates: one for each record if its key has a result, or in batch mode one for each key."
	byChange    = "In and out count changes of rows. A change that leaves the result as it was is not passed on."
	byRow       = "Out counts changes of rows. A record that leaves its row as it was is not passed on."
	byJoinedRow = "In and out count changes of rows. One change can affect many joined rows, or none."
)

// explanations has, for each graph.Node.Kind, why in and out can differ by more than the operator's reasons.
var explanations = map[string]string{
	"map": inTransit, "filter": inTransit, "assign-event-time": inTransit, "dedupe": inTransit,
	"sink": inTransit, "print": inTransit, graph.SetAsideKind: inTransit,

	"flatmap": byFunction, "process": byProcess, "co-process": byProcess,
	"aggregate": byWindow, "apply": byWindow, "co-group": byWindow, "window-join": byWindow,

	"running-top":       "Out counts updates of a ranking. A record that does not change the ranking may have none.",
	"reduce":            byUpdate,
	"running-aggregate": byUpdate,
	"async-map":         "Any other difference is records whose calls are waiting or in progress.",
	"match":             "Out counts matches. A record can be part of several matches, or of none.",

	"interval-join": "A record has a result for each partner. It waits in state until its interval has passed.",
	"temporal-join": "Only the first input has results, which wait for the watermark. The second input sets versions.",
	"latest-join":   "Only the first input has results, which may wait for a value. The second input sets values.",
	"table-enrich":  "Only the first input has results, which wait for the initial load. The second input changes rows.",

	"table": byRow, "table-rows": byRow,
	"table-join": byJoinedRow, "table-join-on": byJoinedRow,
	"table-join-on-references": "Out counts references to the other table. A row that changes its reference has two.",
	"table-join-on-results":    byChange,
	"table-changes":            byChange,
	"table-map":                "In and out count changes of rows, one for one, except for those in transit.",
	"table-filter":             "In and out count changes of rows. A row that does not pass is passed on as a deletion.",
	"table-flat-map":           "In and out count changes of rows. The function makes any number of rows from a row.",
	"table-group-by":           "In counts changes of rows, and out those of groups. One result may cover many changes.",
	"table-group-by-groups":    "In and out count changes of rows. A row that moves to another group has two.",
	"table-sink-rows":          "In counts changes of rows, and out writes. One write may cover several changes of a row.",
	"table-view":               "A served table has no output. It applies each change to the rows that readers see.",
}

// explain returns rest.Balance.Explanation for an operator. A source has none, because it has no input.
func explain(n *graph.Node) string { return explanations[n.Kind] }

// explainCall is explain for a call.
func explainCall(c *graph.Call) string {
	if c.Main.Role == graph.Sink {
		return explain(c.Parts[0]) // The sink of a table only writes what the part before it has combined.
	}
	return explain(c.Main)
}

// addsUp reports whether each record of a balance is out or has a reason, so that it needs no explanation.
func addsUp(b *rest.Balance) bool {
	missing := b.RecordsIn - b.RecordsOut
	if missing == 0 {
		return true
	}
	for _, r := range b.Reasons {
		if r.Class != string(health.Doubtful) { // A doubtful record is kept.
			missing -= r.Records
		}
	}
	return missing == 0
}
