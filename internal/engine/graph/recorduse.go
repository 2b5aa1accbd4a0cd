package graph

import "github.com/weirstream/weir/internal/contract/ability"

// RecordUse returns what the node does with the records of the edge Inputs[port].
func (n *Node) RecordUse(port int) ability.RecordUse {
	switch {
	case len(n.Failures.Outputs) > 0: // A bad record travels on to other functions.
		return ability.MayChange
	case n.Served, n.Lookup && n.Inputs[port].Second: // The rows of the table are only stored.
		return ability.OnlyReads
	}
	if f, ok := n.Body.(ConnectorFactory); ok {
		return ability.RecordUseOf(f.Connector())
	}
	return ability.MayChange
}
