package remote

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/eventtime/alignment"
	"github.com/weirstream/weir/internal/eventtime/frontier"
)

// Changes are sent at these intervals, which bounds the messages per source subtask.
const (
	limitInterval = 20 * time.Millisecond
	viewInterval  = 50 * time.Millisecond
)

// alignmentChange is a call of alignment.Joiner or alignment.Member. If Group is not empty, it is Join.
type alignmentChange struct {
	Group       string `json:",omitzero"`
	Drift       int64  `json:",omitzero"`
	Watermark   int64  `json:",omitzero"`
	Idle, Leave bool   `json:",omitzero"`
}

// sharedTime holds what source subtasks share in memory when they run in one process: the frontiers,
// the groups of watermark alignment, and the gates. It is safe for concurrent use.
type sharedTime struct {
	groups alignment.Groups

	mu      sync.Mutex
	stages  map[string]*graph.Stage
	sources map[string]*sharedSource
	// aligns is true once a reader has joined a group. Until then there are no limits to send.
	aligns bool
}

type sharedSource struct {
	frontier *frontier.Frontier
	wanted   bool
	readers  []sharedReader
	// nextViews is the time of sharedTime.run at which views may be sent again.
	nextViews time.Duration
}

// sharedReader is one subtask of a source. view and limit are the values that it was last sent.
type sharedReader struct {
	link   *link
	view   frontier.View
	member alignment.Member
	limit  int64
	// holders is the number of subtasks that keep the reader paused.
	holders int
}

// newSharedTime takes the links by stage index and subtask.
func newSharedTime(plan *graph.Plan, links [][]*link) *sharedTime {
	s := &sharedTime{stages: map[string]*graph.Stage{}, sources: map[string]*sharedSource{}}
	for _, ofStage := range links {
		if ofStage[0].head.Role != graph.Source {
			continue
		}
		source := &sharedSource{frontier: frontier.New(len(ofStage))}
		for _, l := range ofStage {
			source.readers = append(source.readers, sharedReader{link: l, limit: math.MinInt64})
		}
		s.sources[ofStage[0].id.Stage] = source
	}
	for _, st := range plan.Stages {
		s.stages[st.ID] = st
	}
	for id, holders := range worker.PausedAtStart(plan) {
		s.sources[id.Stage].readers[id.Subtask].holders = holders
	}
	return s
}

func (s *sharedTime) frontier(source string) *frontier.Frontier { return s.sources[source].frontier }

// handle applies a report with a Frontier, an Alignment or a Hold.
func (s *sharedTime) handle(from *link, r *report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	source := s.sources[from.id.Stage]
	switch {
	case r.Hold != nil:
		s.hold(from.id, *r.Hold)
	case r.Frontier != nil:
		source.wanted = source.wanted || r.Frontier.Wanted
		source.frontier.Apply(from.id.Subtask, *r.Frontier)
	case r.Alignment != nil:
		reader := &source.readers[from.id.Subtask]
		switch c := r.Alignment; {
		case c.Group != "":
			reader.member = s.groups.Join(c.Group, c.Drift, func() {})
			s.aligns = true
		case c.Leave:
			reader.member.Leave()
		default:
			reader.member.Report(c.Watermark, c.Idle)
		}
	}
}

// hold pauses or resumes the sources upstream of a subtask.
func (s *sharedTime) hold(holder stage.TaskID, hold bool) {
	for _, id := range worker.UpstreamSources(graph.Task{Stage: s.stages[holder.Stage], Subtask: holder.Subtask}) {
		reader := &s.sources[id.Stage].readers[id.Subtask]
		was := reader.holders > 0
		if hold {
			reader.holders++
		} else {
			reader.holders--
		}
		if is := reader.holders > 0; is != was {
			reader.link.send(command{Pause: &is})
		}
	}
}

// run sends the limits and views that have changed, until ctx ends.
func (s *sharedTime) run(ctx context.Context) {
	for elapsed, pause := time.Duration(0), viewInterval; ; elapsed += pause {
		s.mu.Lock()
		if s.aligns {
			pause = limitInterval
		}
		for _, source := range s.sources {
			source.sendLimits()
			wanted := source.wanted || source.frontier.HasViews()
			if wanted && elapsed >= source.nextViews {
				source.nextViews = elapsed + source.frontier.AnnounceInterval()
				source.sendViews()
			}
		}
		s.mu.Unlock()
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

func (s *sharedSource) sendLimits() {
	for i := range s.readers {
		if r := &s.readers[i]; r.member != nil && r.member.Limit() != r.limit {
			r.limit = r.member.Limit()
			r.link.send(command{Limit: &r.limit})
		}
	}
}

func (s *sharedSource) sendViews() {
	for i, v := range s.frontier.Views() {
		if r := &s.readers[i]; v != r.view {
			r.view = v
			r.link.send(command{View: &v})
		}
	}
}
