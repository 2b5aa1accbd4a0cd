package graph

import (
	"cmp"
	"slices"
)

// Call holds the nodes that one call in the user's program has added, with their sinks for bad records.
type Call struct {
	ID string
	// Parts are in the order of the plan.
	Parts []*Node
	// Main is the part with the id of the call, or else Output. Output emits the results of the call.
	Main, Output *Node
	// Stages are the stages that have a part.
	Stages []*Stage
}

// CallID returns the id of the call that has added the node.
func (n *Node) CallID() string { return cmp.Or(n.Call, n.ID) }

// ByCall returns the calls in the order of their outputs in the plan, which is topological.
func (p *Plan) ByCall() []*Call {
	byID := map[string]*Call{}
	var nodes []*Node
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			c := byID[n.CallID()]
			if c == nil {
				c = &Call{ID: n.CallID(), Output: n}
				byID[c.ID] = c
			}
			if n.ID == c.ID {
				c.Main = n
			}
			if n.Kind != SetAsideKind {
				c.Output = n
			}
			if !slices.Contains(c.Stages, s) {
				c.Stages = append(c.Stages, s)
			}
			c.Parts, nodes = append(c.Parts, n), append(nodes, n)
		}
	}
	var calls []*Call
	for _, n := range nodes {
		if c := byID[n.CallID()]; c.Output == n {
			c.Main = cmp.Or(c.Main, n)
			calls = append(calls, c)
		}
	}
	return calls
}

// inputs returns the ids of the calls that c consumes.
func (c *Call) inputs() (ids []string) {
	for _, n := range c.Parts {
		for _, e := range n.Inputs {
			if id := e.From.CallID(); id != c.ID && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// spanStages reports whether a call has parts in several stages, so that stages do not show the job
// as it was written.
func spanStages(calls []*Call) bool {
	return slices.ContainsFunc(calls, func(c *Call) bool { return len(c.Stages) > 1 })
}
