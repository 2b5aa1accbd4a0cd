package reprocess

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// CheckTotals returns an error if the job would publish partial totals or tables when a source skips its
// earlier records. No --publish-from helps, because such results never become complete.
func CheckTotals(g *graph.Graph, source *graph.Node) error {
	reached := map[*graph.Node]bool{source: true}
	// partial maps a node to the operator that makes its output partial.
	partial := map[*graph.Node]*graph.Node{}
	for _, n := range g.Nodes { // Producers come first.
		if slices.ContainsFunc(n.Inputs, func(e graph.Edge) bool { return reached[e.From] }) {
			reached[n] = true
		}
		if reached[n] && needsAllRecords(n) {
			partial[n] = n
		}
		for _, e := range n.Inputs {
			if cause := partial[e.From]; cause != nil {
				partial[n] = cause
			}
		}
		if cause := partial[n]; cause != nil && (n.Role == graph.Sink || n.Served) {
			return fmt.Errorf("--start-at skips the earlier records of source %q, but operator %q keeps a running total or a table of all records, "+
				"so %q would publish partial results: leave out --start-at, and start with --fresh and --publish-from, "+
				"which reads all records and holds back the old results", source.ID, cause.CallID(), n.CallID())
		}
	}
	return nil
}

// needsAllRecords reports whether the results of n are known to depend on records of any age.
func needsAllRecords(n *graph.Node) bool {
	// A global window whose trigger purges it holds only a batch of records.
	growingWindow := n.Windows != nil && n.Windows.Assigner.Spec().Kind == windowkind.Global && (n.Windows.Refires || !n.Windows.Triggered)
	return n.Total || n.Rows != graph.NoRows || growingWindow
}
