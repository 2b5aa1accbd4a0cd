package worker

import (
	"github.com/weirstream/weir/internal/graph"
	"github.com/weirstream/weir/internal/stage"
)

// gates connects each asynchronous subtask with the source subtasks whose records can reach it.
// It does not change after newGates.
type gates struct {
	// own is indexed by source subtask, and upstream by asynchronous subtask.
	own      map[stage.TaskID]*stage.Gate
	upstream map[stage.TaskID][]*stage.Gate
}

func newGates(p *graph.Plan) gates {
	g := gates{own: map[stage.TaskID]*stage.Gate{}, upstream: map[stage.TaskID][]*stage.Gate{}}
	for _, s := range p.Stages {
		if !s.Head().Asynchronous {
			continue
		}
		for i := range s.Parallelism {
			g.upstream[stage.TaskID{Stage: s.ID, Subtask: i}] = g.collect(nil, graph.Task{Stage: s, Subtask: i}, map[graph.Task]bool{})
		}
	}
	return g
}

// collect appends the gates of t and of the subtasks upstream of t that are not in seen.
func (g gates) collect(found []*stage.Gate, t graph.Task, seen map[graph.Task]bool) []*stage.Gate {
	if seen[t] {
		return found
	}
	seen[t] = true
	if t.Stage.Head().Role == graph.Source {
		id := stage.TaskID{Stage: t.Stage.ID, Subtask: t.Subtask}
		if g.own[id] == nil {
			g.own[id] = &stage.Gate{}
		}
		return append(found, g.own[id])
	}
	for _, e := range t.Stage.Inputs {
		for from := range e.From.Parallelism {
			if e.Partition != graph.Forward || from == t.Subtask {
				found = g.collect(found, graph.Task{Stage: e.From, Subtask: from}, seen)
			}
		}
	}
	return found
}
