package graph

import "github.com/weirstream/weir/internal/contract/ability"

// ConnectorFactory is the factory of a source or a sink.
type ConnectorFactory interface {
	// Connector returns the connector.Source or connector.Sink, for its optional interfaces.
	Connector() any
}

// Abilities returns those of the node's connector, or the defaults if it has none.
func (n *Node) Abilities() ability.Set {
	if f, ok := n.Body.(ConnectorFactory); ok {
		return ability.Of(f.Connector())
	}
	return ability.Of(nil)
}

// usesWatermarks reports whether a record behind the watermark is late for the node.
func (n *Node) usesWatermarks() bool {
	if f, ok := n.Body.(ConnectorFactory); ok {
		return ability.UsesWatermarks(f.Connector())
	}
	return n.EventTime == UsesEventTime
}

// writes returns what the sink of the node does with the rows of its destination.
func (n *Node) writes() ability.Writes {
	if f, ok := n.Body.(ConnectorFactory); ok {
		return ability.WritesOf(f.Connector())
	}
	return ability.UnknownWrites
}
