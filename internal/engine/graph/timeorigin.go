package graph

import (
	"slices"
	"strconv"
	"time"
)

// ReplacesEventTime reports whether n is a stage.TimeAssigner: an operator with a watermark strategy of its own. It heads
// its stage.
func (n *Node) ReplacesEventTime() bool {
	return n.Role == Operator && n.EventTime != PassesEventTime && n.EventTime != UsesEventTime
}

// IsTimeOrigin reports whether the watermarks of n come from its own strategy.
func (n *Node) IsTimeOrigin() bool { return n.Role == Source || n.ReplacesEventTime() }

// TimeOrigins returns the nodes whose strategies determine the watermark of n, each once. That is n itself if it has a
// strategy.
func (n *Node) TimeOrigins() (origins []*Node) {
	seen := map[*Node]bool{}
	var visit func(*Node)
	visit = func(n *Node) {
		if n == nil || seen[n] {
			return
		}
		seen[n] = true
		if n.IsTimeOrigin() {
			origins = append(origins, n)
			return
		}
		for _, e := range n.Inputs {
			visit(e.From)
		}
	}
	visit(n)
	return origins
}

// DescribeOrigin names a time origin in messages, such as `source "orders"`.
func (n *Node) DescribeOrigin() string { return string(n.Role) + " " + strconv.Quote(n.Label()) }

// OutOfOrdernessOf returns the largest bound of the strategies that apply to the records of a source.
func (g *Graph) OutOfOrdernessOf(source *Node) time.Duration {
	bound := source.OutOfOrderness
	for _, n := range g.Nodes {
		if n.ReplacesEventTime() && slices.Contains(n.Sources(), source) {
			bound = max(bound, n.OutOfOrderness)
		}
	}
	return bound
}

// NeededTimeOrigins returns the time origins whose watermarks an operator or a sink needs.
func (p *Plan) NeededTimeOrigins() map[*Node]bool {
	needed := map[*Node]bool{}
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			if !n.usesWatermarks() {
				continue
			}
			for _, origin := range n.TimeOrigins() {
				needed[origin] = true
			}
		}
	}
	return needed
}

// AssignedSources returns the sources whose records reach an assigner among NeededTimeOrigins.
func (p *Plan) AssignedSources() map[*Node]bool {
	assigned := map[*Node]bool{}
	for origin := range p.NeededTimeOrigins() {
		if !origin.ReplacesEventTime() {
			continue
		}
		for _, source := range origin.Sources() {
			assigned[source] = true
		}
	}
	return assigned
}
