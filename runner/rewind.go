package runner

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// replayWarnings returns a warning for each source that cannot rewind and feeds an exactly-once
// sink. The weakest part of a job determines its delivery guarantee.
func replayWarnings(g *graph.Graph) []string {
	feeds := map[*graph.Node]*graph.Node{} // an exactly-once sink downstream of each node
	var out []string
	for i := len(g.Nodes) - 1; i >= 0; i-- { // consumers first
		n := g.Nodes[i]
		if b, ok := n.Body.(stage.SinkFactory); ok && n.WritesResults() && b.Delivery() == connector.ExactlyOnce {
			feeds[n] = n
		}
		sink := feeds[n]
		if sink == nil {
			continue
		}
		for _, e := range n.Inputs {
			feeds[e.From] = sink
		}
		if n.Role == graph.Source && !n.Abilities().CanRewind() {
			out = append(out, fmt.Sprintf("%s: source %q cannot rewind, but sink %q, which it feeds, is exactly-once: after a failure, the records read since the last checkpoint are missing from the output. Use a replayable source such as Kafka, or accept the loss",
				n.Site, n.ID, sink.ID))
		}
	}
	slices.Reverse(out)
	return out
}
