package worker

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// gates connects each asynchronous subtask with the source subtasks whose records can reach it.
// It does not change after newGates.
type gates struct {
	// own is indexed by source subtask, and upstream by asynchronous subtask.
	own      map[stage.TaskID]*stage.Gate
	upstream map[stage.TaskID][]stage.GateControl
}

func newGates(p *graph.Plan) gates {
	g := gates{own: map[stage.TaskID]*stage.Gate{}, upstream: map[stage.TaskID][]stage.GateControl{}}
	for _, s := range p.Stages {
		if !s.Head().Asynchronous {
			continue
		}
		for i := range s.Parallelism {
			id := stage.TaskID{Stage: s.ID, Subtask: i}
			for _, source := range UpstreamSources(graph.Task{Stage: s, Subtask: i}) {
				if g.own[source] == nil {
					g.own[source] = &stage.Gate{}
				}
				g.upstream[id] = append(g.upstream[id], g.own[source])
			}
		}
	}
	return g
}

// UpstreamSources returns the source subtasks whose records can reach t.
func UpstreamSources(t graph.Task) []stage.TaskID {
	return collectSources(nil, t, map[graph.Task]bool{})
}

// collectSources appends the sources among t and the subtasks upstream of t that are not in seen.
func collectSources(found []stage.TaskID, t graph.Task, seen map[graph.Task]bool) []stage.TaskID {
	if seen[t] {
		return found
	}
	seen[t] = true
	if t.Stage.Head().Role == graph.Source {
		return append(found, stage.TaskID{Stage: t.Stage.ID, Subtask: t.Subtask})
	}
	for _, e := range t.Stage.Inputs {
		for from := range e.From.Parallelism {
			if e.Partition != graph.Forward || from == t.Subtask {
				found = collectSources(found, graph.Task{Stage: e.From, Subtask: from}, seen)
			}
		}
	}
	return found
}
