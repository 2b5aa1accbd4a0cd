package master

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// Link carries control messages from the master to one subtask. Its methods are those
// of stage.Task. They are called from several goroutines, must not block, and must
// deliver the messages in the order of the calls. A *worker.Subtask is a Link.
type Link interface {
	PostTrigger(b *stage.Barrier)
	PostExpect(id int64)
	PostDrain()
	PostComplete(id int64)
	PostAborted(id int64)
	PostCommitted(id int64)
	PostEvent(e stage.SourceEvent)
}

// Links are the links to subtasks. The map must not be changed once the master has it.
type Links map[stage.TaskID]Link

// SendBarrier announces a barrier to all subtasks with inputs, and then injects it into
// the sources. It does not involve the enumerators.
func (l Links) SendBarrier(plan *graph.Plan, b *stage.Barrier) {
	for _, s := range plan.Stages {
		if s.Head().Role != graph.Source {
			for _, link := range l.of(s) {
				link.PostExpect(b.ID)
			}
		}
	}
	for _, link := range l.sources(plan) {
		link.PostTrigger(b)
	}
}

// of returns the links to the subtasks of a stage, by subtask index.
func (l Links) of(s *graph.Stage) []Link {
	links := make([]Link, s.Parallelism)
	for i := range links {
		links[i] = l[stage.TaskID{Stage: s.ID, Subtask: i}]
	}
	return links
}

// sources returns the links to the subtasks of all sources.
func (l Links) sources(plan *graph.Plan) (links []Link) {
	for _, s := range plan.Stages {
		if s.Head().Role == graph.Source {
			links = append(links, l.of(s)...)
		}
	}
	return links
}
