package graph

import (
	"cmp"
	"fmt"
)

// OrderWarnings names each rebalance that the plan has added before an operator that depends on the order of a key.
// A rebalance sends consecutive batches to different subtasks, and the later one may arrive first. A program that calls
// Rebalance itself has accepted that.
func (p *Plan) OrderWarnings() (warnings []string) {
	// shuffledBy has the added rebalance through which the records of a node have come, if there is one.
	shuffledBy := map[*Node]*CrossEdge{}
	reported := map[*CrossEdge]bool{}
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			for port, e := range n.Inputs {
				cause := shuffledBy[e.From]
				if n == s.Head() && s.Inputs[port].addsRebalance() {
					cause = cmp.Or(cause, &s.Inputs[port])
				}
				switch {
				case cause == nil || reported[cause] || e.Partition == Rebalance:
				case e.Partition == Hash || n.NeedsKeyOrder:
					reported[cause] = true
					warnings = append(warnings, cause.orderWarning(n))
				default:
					shuffledBy[n] = cause
				}
			}
		}
	}
	return warnings
}

// addsRebalance reports whether the edge spreads the records of a subtask although the program has not asked for that.
func (e *CrossEdge) addsRebalance() bool {
	return e.Edge.Partition == Forward && e.Partition == Rebalance && e.To.Parallelism > 1
}

func (e *CrossEdge) orderWarning(n *Node) string {
	remedy := fmt.Sprintf("keep the parallelism of %q up to the KeyBy", e.Producer.Label())
	if n == e.Consumer {
		remedy = "feed the sink with stream.KeyedTo"
	} else if n.Role == Sink {
		remedy += " of a stream.KeyedTo"
	}
	return fmt.Sprintf("%s: the records of a key can reach %s %q out of order, because they are rebalanced where the "+
		"parallelism changes from %d (%q) to %d (%q); %s, or call stream.Rebalance there if their order does not matter",
		site(n), kind(n), n.Label(), e.From.Parallelism, e.Producer.Label(), e.To.Parallelism, e.Consumer.Label(), remedy)
}
