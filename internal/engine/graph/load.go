package graph

import "slices"

// Load is how an operator depends on the initial load of its inputs; see connector.LoadReporter.
type Load uint8

const (
	// LoadIgnored is the default.
	LoadIgnored Load = iota
	// LoadWatched passes on the end of the load, but the job does not require its sources to know that end.
	LoadWatched
	// LoadAwaited lets the operator use stage.Context.Loaded.
	LoadAwaited
	// LoadSecondFirst pauses the sources of the first input at each start, until the backlog of the second input is read.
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
				e.From.Load = max(e.From.Load, s.Head().loadOfSecond())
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

// loadOfSecond returns the Stage.Load that the node needs from its second input.
func (n *Node) loadOfSecond() Load {
	if n.loadsFirst() && n.LoadIsOptional {
		return LoadWatched
	}
	return min(n.Load, LoadAwaited)
}

// trackBacklogs sets Stage.Backlog.
func (p *Plan) trackBacklogs() {
	for _, s := range slices.Backward(p.Stages) {
		if p.Settings.ScheduledRun {
			s.Backlog = max(s.Backlog, LoadWatched)
		}
		for _, e := range s.Inputs {
			e.From.Backlog = max(e.From.Backlog, s.Backlog)
			if e.Edge.Second && s.Head().loadsFirst() {
				e.From.Backlog = LoadAwaited
			}
		}
	}
}

// trackPauses extends Stage.StartsPaused from the sources to the stages after them.
func (p *Plan) trackPauses() {
	for _, s := range p.Stages {
		for _, e := range s.Inputs {
			s.StartsPaused = s.StartsPaused || e.From.StartsPaused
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

// inputSources returns the sources of the node's first or second input; see Node.sources.
func (n *Node) inputSources(second bool, firstOnly func(*Node) bool) (sources []*Node) {
	for _, e := range n.Inputs {
		if e.Second == second {
			sources = append(sources, e.From.sources(firstOnly)...)
		}
	}
	return sources
}

func (n *Node) isLookup() bool   { return n.Lookup }
func (n *Node) loadsFirst() bool { return n.Load == LoadSecondFirst }

// loadOrder maps each paused source to the sources whose loads it awaits directly.
type loadOrder map[*Node][]*Node

// add records that n pauses the sources until its second input is loaded.
func (o loadOrder) add(n *Node, paused []*Node) {
	awaited := n.inputSources(true, nil)
	for _, s := range paused {
		o[s] = append(o[s], awaited...)
	}
}

// needs returns the sources that must run before the second input of n is loaded.
func (o loadOrder) needs(n *Node) []*Node {
	needed := n.inputSources(true, nil)
	for i := 0; i < len(needed); i++ {
		for _, s := range o[needed[i]] {
			if !slices.Contains(needed, s) {
				needed = append(needed, s)
			}
		}
	}
	return needed
}

// firstNeeded returns the first of the sources that the load of n needs, or nil.
func (o loadOrder) firstNeeded(n *Node, sources []*Node) *Node {
	needed := o.needs(n)
	for _, s := range sources {
		if slices.Contains(needed, s) {
			return s
		}
	}
	return nil
}

// pausedSources returns the sources that each node with LoadSecondFirst pauses.
//
// These are the sources of its first input, with one exception. A source keeps running if the node's load needs it, and
// if it reaches the first input only as the load of an earlier operator. For example, if rules load first for "key" and
// then for "alert", "alert" pauses the transactions, but not the rules.
func pausedSources(nodes []*Node) map[*Node][]*Node {
	paused, order := map[*Node][]*Node{}, loadOrder{}
	for _, n := range nodes {
		if n.loadsFirst() {
			paused[n] = n.inputSources(false, (*Node).isLookup)
			order.add(n, paused[n])
		}
	}
	for n, sources := range paused {
		needed, direct := order.needs(n), n.inputSources(false, (*Node).loadsFirst)
		paused[n] = slices.DeleteFunc(sources, func(s *Node) bool { return slices.Contains(needed, s) && !slices.Contains(direct, s) })
	}
	return paused
}

// DropImpossibleLoads sets LoadIgnored for each node with LoadIsOptional whose load would wait for itself, as when one
// source feeds both inputs. If two nodes would wait for each other, neither does, because the other would then miss all
// its values.
func (g *Graph) DropImpossibleLoads() {
	// A node that stops loading first can make the load of a later node impossible; see pausedSources.
	for dropped := true; dropped; {
		dropped = false
		paused, order := pausedSources(g.Nodes), loadOrder{}
		for n, sources := range paused {
			order.add(n, sources)
		}
		for n, sources := range paused {
			if n.LoadIsOptional && order.firstNeeded(n, sources) != nil {
				n.Load = LoadIgnored
				dropped = true
			}
		}
	}
}

// loads refuses a job in which a source would wait for its own load.
func (v *validation) loads(nodes []*Node) {
	paused, order := pausedSources(nodes), loadOrder{}
	for _, n := range nodes {
		if !n.loadsFirst() {
			continue
		}
		source := order.firstNeeded(n, paused[n])
		if source == nil {
			order.add(n, paused[n])
			continue
		}
		v.at(n, "source %q must wait until the second input is loaded, but that load depends on the same source; "+
			"if the source is the second stream of an earlier CoProcess, pass stream.LoadFirst() to that operator too; "+
			"otherwise read the data twice, with a separate source and id for each input", source.Label())
	}
}
