package worker

import (
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
)

// gates connects each subtask that pauses sources with those source subtasks.
// It does not change after newGates.
type gates struct {
	// own is indexed by source subtask, and upstream by pausing subtask.
	own      map[stage.TaskID]*stage.Gate
	upstream map[stage.TaskID][]stage.GateControl
	// waiting is stage.ReadConfig.Waiting.
	waiting map[stage.TaskID]*atomic.Bool
}

func newGates(p *graph.Plan) gates {
	g := gates{own: map[stage.TaskID]*stage.Gate{}, upstream: map[stage.TaskID][]stage.GateControl{}, waiting: map[stage.TaskID]*atomic.Bool{}}
	for _, s := range p.Stages {
		if !s.Head().Asynchronous && s.Head().Load != graph.LoadSecondFirst {
			continue
		}
		for i := range s.Parallelism {
			id := stage.TaskID{Stage: s.ID, Subtask: i}
			if s.Head().Load == graph.LoadSecondFirst {
				g.waiting[id] = new(atomic.Bool)
			}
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

// UpstreamSources returns the source subtasks that t may pause. Their records can reach the first input of t.
func UpstreamSources(t graph.Task) []stage.TaskID {
	first := *t.Stage
	first.Inputs = slices.DeleteFunc(slices.Clone(first.Inputs), func(e graph.CrossEdge) bool { return e.Edge.Second })
	sources := collectSources(nil, graph.Task{Stage: &first, Subtask: t.Subtask}, map[graph.Task]bool{})
	if t.Stage.Head().Load != graph.LoadSecondFirst {
		return sources
	}
	return slices.DeleteFunc(sources, func(id stage.TaskID) bool {
		return !slices.ContainsFunc(t.Stage.Pauses, func(n *graph.Node) bool { return n.ID == id.Stage })
	})
}

// PausedAtStart returns the source subtasks that wait for an initial load, each with the number of
// subtasks that hold its gate.
func PausedAtStart(p *graph.Plan) map[stage.TaskID]int {
	holders := map[stage.TaskID]int{}
	for _, s := range p.Stages {
		if s.Head().Load != graph.LoadSecondFirst {
			continue
		}
		for i := range s.Parallelism {
			for _, source := range UpstreamSources(graph.Task{Stage: s, Subtask: i}) {
				holders[source]++
			}
		}
	}
	return holders
}

// pausedInputs returns stage.TaskConfig.PausedInputs for a subtask.
func pausedInputs(s *graph.Stage, producers []inputtime.Producer) (n int) {
	if s.StartsPaused && s.Head().Role == graph.Source {
		return 1
	}
	for _, p := range producers {
		if s.Inputs[p.Edge].From.StartsPaused {
			n++
		}
	}
	return n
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
		if e.Edge.Second && t.Stage.Head().Lookup {
			continue
		}
		for from := range e.From.Parallelism {
			if e.Partition != graph.Forward || from == t.Subtask {
				found = collectSources(found, graph.Task{Stage: e.From, Subtask: from}, seen)
			}
		}
	}
	return found
}
