package graph

import (
	"cmp"
	"errors"

	"github.com/weirstream/weir/internal/engine/settings"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// Plan is a graph divided into stages.
type Plan struct {
	Job string
	// Stages are in topological order, sources first.
	Stages []*Stage
	// Bounded is the result of Graph.Bounded.
	Bounded bool
	// Settings are those of the graph.
	Settings settings.Settings

	order keyOrder
}

// Stage is a tree of chained operators. They run on one goroutine per subtask and pass batches by
// direct call.
type Stage struct {
	// ID is the id of the head, the stage's first operator.
	ID string
	// Nodes are in topological order, the head first.
	Nodes          []*Node
	Parallelism    int
	MaxParallelism int
	// Inputs are the edges into the head, by port; none for a source.
	Inputs []CrossEdge
	// Outputs are the edges out of the stage, by consumer and port.
	Outputs []CrossEdge
	// Load is LoadAwaited or LoadWatched if an operator in or after the stage depends in that way on the
	// stage's initial load. It is also LoadAwaited if all inputs of the stage have that value.
	Load Load
	// Backlog is like Load, for the backlog of this start. In a scheduled run it is at least LoadWatched.
	Backlog Load
	// PrecedesTTL is true if an operator in or after the stage has state with a time to live. SendsReadUntil is true if
	// an operator after the stage has UsesReadUntil.
	PrecedesTTL, SendsReadUntil bool
	// Pauses are the sources that the head pauses if it has LoadSecondFirst.
	Pauses []*Node
	// StartsPaused is true if the head is among the Pauses of any stage, or reads from such a source.
	StartsPaused bool
	// TracksSplits is true for an assigner that keeps the splits of its sources apart, and for the stages before it.
	TracksSplits bool
}

// CrossEdge is an edge between two stages.
type CrossEdge struct {
	Edge     Edge
	From, To *Stage
	// Producer is a node of From, Consumer the head of To.
	Producer, Consumer *Node
	// Partition is that of Edge, but Rebalance or Pinned for a Forward edge between
	// stages of different parallelism.
	Partition Partition
	// Port is the index of the edge in Consumer.Inputs.
	Port int
}

// Head returns the stage's first operator.
func (s *Stage) Head() *Node { return s.Nodes[0] }

// Plan divides the graph, which must be valid, into stages. parallelism applies to the nodes that
// do not set their own, unless a rebalance would lose an order that matters: such a node takes the parallelism of
// its input. If maxParallelism is 0, each stage derives its number of key groups from its parallelism.
//
// A node joins the stage of its producer if it has one input, a Forward edge and the same
// parallelism, is not asynchronous, keeps the event time of its input, and does not need a WatermarkDelay of the producer.
// Otherwise it is the head of a new stage. An InPlace edge counts as a Forward edge.
func (g *Graph) Plan(parallelism, maxParallelism int) (*Plan, error) {
	order := keyOrderOf(g.Nodes)
	of := make(map[*Node]int, len(g.Nodes))
	lookUp := func(n *Node) int { return of[n] }
	for _, n := range g.Nodes {
		of[n] = order.parallelism(n, cmp.Or(n.Parallelism, parallelism), lookUp)
	}
	p, err := g.plan(lookUp, lookUp, maxParallelism, true)
	if err != nil {
		return nil, err
	}
	// The other plans pin these edges, because a cluster that rescales a running job must not make it fail.
	var v validation
	for _, e := range p.Edges() {
		order.checkParallelism(&v, e)
	}
	if err := errors.Join(v.errs...); err != nil {
		return nil, err
	}
	return p, nil
}

// PlanScalable is like Plan, but its stages are the same for every parallelism, so that a cluster
// can rescale them one by one. A node that sets its own parallelism never shares a stage with a node
// that does not, and every keyed operator heads a stage. byStage overrides the parallelism of the stages whose
// IDs it contains, except for those that take the parallelism of their input.
func (g *Graph) PlanScalable(parallelism int, byStage map[string]int, maxParallelism int) (*Plan, error) {
	return g.planByStage(parallelism, byStage, maxParallelism, false)
}

// PlanFused is like PlanScalable, but an InPlace edge counts as a Forward edge, as in Plan.
func (g *Graph) PlanFused(parallelism int, byStage map[string]int, maxParallelism int) (*Plan, error) {
	return g.planByStage(parallelism, byStage, maxParallelism, true)
}

func (g *Graph) planByStage(parallelism int, byStage map[string]int, maxParallelism int, fuse bool) (*Plan, error) {
	return g.plan(
		func(n *Node) int { return n.Parallelism },
		func(head *Node) int { return cmp.Or(byStage[head.ID], head.Parallelism, parallelism) },
		maxParallelism, fuse)
}

// plan chains only nodes of the same class. parallelism is called for the head of each stage. It chains
// InPlace edges only if fuse is true.
func (g *Graph) plan(class, parallelism func(*Node) int, maxParallelism int, fuse bool) (*Plan, error) {
	p := &Plan{Job: g.Job, Bounded: g.Bounded(), Settings: g.Settings, order: keyOrderOf(g.Nodes)}
	home := make(map[*Node]*Stage, len(g.Nodes))
	var v validation
	for _, n := range g.Nodes {
		if (chainable(n) || fuse && inPlace(n, home)) && class(n) == class(n.Inputs[0].From) {
			s := home[n.Inputs[0].From]
			s.Nodes = append(s.Nodes, n)
			home[n] = s
			continue
		}
		par := p.order.parallelism(n, parallelism(n), func(from *Node) int { return home[from].Parallelism })
		s := &Stage{ID: n.ID, Nodes: []*Node{n}, Parallelism: par, MaxParallelism: maxParallelism}
		if maxParallelism == 0 {
			s.MaxParallelism = keygroup.DefaultMax(par)
		}
		if err := keygroup.Check(s.Parallelism, s.MaxParallelism); err != nil {
			v.at(n, "%w", err)
		}
		home[n] = s
		p.Stages = append(p.Stages, s)
	}
	if err := errors.Join(v.errs...); err != nil {
		return nil, err
	}
	p.connect(home)
	p.trackSplits()
	p.trackLoads()
	p.trackBacklogs()
	p.trackExpiry()
	for n, sources := range pausedSources(g.Nodes) {
		home[n].Pauses = sources
		for _, source := range sources {
			home[source].StartsPaused = true
		}
	}
	p.trackPauses()
	return p, nil
}

// chainable reports whether the input of n allows it to join the stage of its producer.
func chainable(n *Node) bool {
	if len(n.Inputs) != 1 || n.Asynchronous || n.ReplacesEventTime() {
		return false
	}
	in := n.Inputs[0]
	return in.Partition == Forward && (in.From.WatermarkDelay == 0 || in.Tag != "")
}

// inPlace reports whether the stage of the only input of n holds a table, and is divided by the keys of n.
func inPlace(n *Node, home map[*Node]*Stage) bool {
	return len(n.Inputs) == 1 && n.Inputs[0].InPlace && home[n.Inputs[0].From].Head().Stateful
}

// connect adds the edges between stages. Only heads have such edges, because the single input of
// any other node is within its stage.
func (p *Plan) connect(home map[*Node]*Stage) {
	for _, to := range p.Stages {
		for port, e := range to.Head().Inputs {
			from := home[e.From]
			c := CrossEdge{Edge: e, From: from, To: to, Producer: e.From, Consumer: to.Head(), Port: port}
			c.Partition = p.order.partition(c.Consumer, e, from.Parallelism, to.Parallelism)
			to.Inputs = append(to.Inputs, c)
			from.Outputs = append(from.Outputs, c)
		}
	}
}
