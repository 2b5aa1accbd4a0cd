package graph

// SetAsideKind is the Kind of the sink that the configuration adds for the bad records of a node.
const SetAsideKind = "set-aside"

// WritesResults reports whether the node is one of the job's own sinks.
func (n *Node) WritesResults() bool { return n.Role == Sink && n.Kind != SetAsideKind }
