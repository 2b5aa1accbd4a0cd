package graph

import "slices"

// Load is how an operator depends on the initial load of its inputs; see connector.LoadReporter.
type Load uint8

const (
	// LoadIgnored is the default.
	LoadIgnored Load = iota
	// LoadWatched warns if a record of the first input precedes a part of the second input's load.
	LoadWatched
	// LoadAwaited lets the operator use stage.Context.Loaded.
	LoadAwaited
	// LoadSecondFirst pauses the sources of the first input until the second input is loaded.
	LoadSecondFirst
)

// trackLoads sets Stage.Load.
func (p *Plan) trackLoads() {
	for _, s := range slices.Backward(p.Stages) {
		if slices.ContainsFunc(s.Nodes, func(n *Node) bool { return n.Load == LoadAwaited }) {
			s.Load = LoadAwaited
		}
		for _, e := range s.Inputs {
			e.From.Load = max(e.From.Load, s.Load)
			if e.Edge.Second {
				e.From.Load = max(e.From.Load, min(s.Head().Load, LoadAwaited))
			}
		}
	}
	// Live reads wait in every stage whose sources are all awaited. This adds no awaited source.
	for _, s := range p.Stages {
		if len(s.Inputs) > 0 && !slices.ContainsFunc(s.Inputs, func(e CrossEdge) bool { return e.From.Load != LoadAwaited }) {
			s.Load = LoadAwaited
		}
	}
}

// AwaitLoad plans a node as if it had LoadAwaited.
func (p *Plan) AwaitLoad(n *Node) {
	for _, s := range p.Stages {
		if slices.Contains(s.Nodes, n) {
			s.Load = LoadAwaited
		}
	}
	p.trackLoads()
}

// inputSources returns the sources that the node pauses for its first input, or awaits for its second input.
func (n *Node) inputSources(second bool) (sources []*Node) {
	for _, e := range n.Inputs {
		if e.Second == second {
			sources = append(sources, e.From.sources(second)...)
		}
	}
	return sources
}

// loads refuses a job in which a source would wait for its own load.
func (v *validation) loads(nodes []*Node) {
	awaited := map[*Node][]*Node{} // by paused source
	for _, n := range nodes {
		if n.Load != LoadSecondFirst {
			continue
		}
		needed := n.inputSources(true)
		for i := 0; i < len(needed); i++ {
			for _, s := range awaited[needed[i]] {
				if !slices.Contains(needed, s) {
					needed = append(needed, s)
				}
			}
		}
		for _, s := range n.inputSources(false) {
			if slices.Contains(needed, s) {
				v.at(n, "source %q must wait until the second input is loaded, but that load depends on the same source; "+
					"read the data twice, with a separate source and id for each input", s.Label())
				break
			}
			awaited[s] = append(awaited[s], needed...)
		}
	}
}
