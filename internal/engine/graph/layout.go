package graph

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Layout assigns the stages of a job to the vertices of a cluster's job graph. The cluster fixes that graph
// before a snapshot is chosen, so a shared layout has room for the stages of both PlanFused and PlanScalable.
type Layout struct {
	// Plan has the stages that the job runs, unless its snapshot keeps their operators apart.
	Plan *Plan
	// Shared is false if each stage has its own vertex, and each edge its own link.
	Shared bool
	// Vertices are in topological order. No edge connects two stages of one vertex.
	Vertices []*Vertex
	Links    []Link
	// home has the index of the vertex for each stage of PlanScalable, whose heads include those of Plan.
	home map[string]int
	// scalable is the result of PlanScalable.
	scalable *Plan
}

// Vertex is the unit that a cluster schedules and scales.
type Vertex struct {
	ID string
	// Parallelism is the parallelism that the operators set, or 0 for the job's.
	Parallelism int
	// Stages are those of Layout.Plan. There are none if Plan fuses all operators of the vertex with their inputs.
	Stages []*Stage
}

// Link carries edges from one vertex to another. From and To are indexes of Layout.Vertices.
type Link struct{ From, To int }

// Edges returns the edges between the stages, by consumer and port.
func (p *Plan) Edges() (edges []CrossEdge) {
	for _, s := range p.Stages {
		edges = append(edges, s.Inputs...)
	}
	return edges
}

// Depths returns the number of edges on the longest path from a source to each stage.
func (p *Plan) Depths() map[*Stage]int {
	depths := map[*Stage]int{}
	for _, e := range p.Edges() {
		depths[e.To] = max(depths[e.To], depths[e.From]+1)
	}
	return depths
}

// SeparateLayout gives each stage of a result of PlanScalable its own vertex.
func SeparateLayout(scalable *Plan) *Layout {
	l := &Layout{Plan: scalable, home: map[string]int{}, scalable: scalable}
	for i, s := range scalable.Stages {
		l.Vertices = append(l.Vertices, &Vertex{ID: s.ID, Parallelism: s.Head().Parallelism, Stages: []*Stage{s}})
		l.home[s.ID] = i
	}
	for _, e := range scalable.Edges() {
		l.Links = append(l.Links, l.linkOf(e))
	}
	return l
}

// SharedLayout has one vertex for the stages of each depth and parallelism. Its arguments are the results of
// PlanScalable and PlanFused for one graph.
func SharedLayout(scalable, fused *Plan) *Layout {
	type class struct{ depth, parallelism int }
	depths, members := scalable.Depths(), map[class][]*Stage{}
	for _, s := range scalable.Stages {
		c := class{depths[s], s.Head().Parallelism}
		members[c] = append(members[c], s)
	}
	l := &Layout{Plan: fused, Shared: true, home: map[string]int{}, scalable: scalable}
	order := func(a, b class) int { return cmp.Or(a.depth-b.depth, a.parallelism-b.parallelism) }
	for i, c := range slices.SortedFunc(maps.Keys(members), order) {
		v := &Vertex{ID: fmt.Sprint("depth ", c.depth), Parallelism: c.parallelism}
		if c.parallelism > 0 {
			v.ID += fmt.Sprint(" at parallelism ", c.parallelism)
		}
		l.Vertices = append(l.Vertices, v)
		for _, s := range members[c] {
			l.home[s.ID] = i
		}
	}
	for _, s := range fused.Stages {
		v := l.Vertices[l.VertexOf(s)]
		v.Stages = append(v.Stages, s)
	}
	for _, e := range slices.Concat(fused.Edges(), scalable.Edges()) {
		if link := l.linkOf(e); !slices.Contains(l.Links, link) {
			l.Links = append(l.Links, link)
		}
	}
	return l
}

// VertexOf returns the index of the vertex of a stage.
func (l *Layout) VertexOf(s *Stage) int { return l.home[s.ID] }

func (l *Layout) linkOf(e CrossEdge) Link { return Link{l.VertexOf(e.From), l.VertexOf(e.To)} }

// LinkIndex returns the index of the link that carries e, which has the given index in Plan.Edges.
func (l *Layout) LinkIndex(index int, e CrossEdge) int {
	if !l.Shared {
		return index
	}
	return slices.Index(l.Links, l.linkOf(e))
}

// ByStage converts the parallelism of each vertex to the argument of PlanScalable and PlanFused. A stage that takes the
// parallelism of its input can have more or fewer subtasks than its vertex has tasks.
func (l *Layout) ByStage(byVertex []int) map[string]int {
	byStage := make(map[string]int, len(l.home))
	byNode := map[*Node]int{}
	for _, s := range l.scalable.Stages {
		subtasks := l.scalable.order.parallelism(s.Head(), byVertex[l.VertexOf(s)], func(n *Node) int { return byNode[n] })
		byStage[s.ID] = subtasks
		for _, n := range s.Nodes {
			byNode[n] = subtasks
		}
	}
	return byStage
}
