package remote

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// taskLink is the master's end of the connection to one task of the host.
type taskLink struct {
	attempt *masterAttempt
	out     *controlWriter
	// started is true once the task may send reports other than those of a download.
	// members, which are in the order of the plan, are then constant.
	started atomic.Bool
	members []*link
	// in belongs to the goroutine that reads the socket.
	in controlReader
}

// link is the way to one subtask. It implements master.Link.
type link struct {
	task   *taskLink
	member int
	id     stage.TaskID
	head   *graph.Node
}

func (m *masterAttempt) newTaskLinks(vertex, parallelism int) []*taskLink {
	tasks := make([]*taskLink, parallelism)
	for i := range tasks {
		tasks[i] = &taskLink{attempt: m, out: newControlWriter(m.out, m.layout, address{int64(vertex), int64(i)})}
	}
	return tasks
}

// taskOf returns the task that runs a subtask.
func (m *masterAttempt) taskOf(s *graph.Stage, subtask int) *taskLink {
	tasks := m.tasks[m.layout.VertexOf(s)]
	return tasks[subtask%len(tasks)]
}

// connect assigns the subtasks of the attempt's plan to the tasks, and passes their links to the master.
func (m *masterAttempt) connect() error {
	plan, links, sources := m.master.Plan(), master.Links{}, map[string]master.Source{}
	byStage := make([][]*link, len(plan.Stages))
	for index, s := range plan.Stages {
		for i := range s.Parallelism {
			t := m.taskOf(s, i)
			l := &link{task: t, member: len(t.members), id: stage.TaskID{Stage: s.ID, Subtask: i}, head: s.Head()}
			t.members, byStage[index] = append(t.members, l), append(byStage[index], l)
			links[l.id] = l
		}
	}
	m.shared = newSharedTime(plan, byStage)
	for _, s := range plan.Stages {
		if s.Head().Role == graph.Source {
			sources[s.ID] = master.Source{Config: m.sourceConfig(s), Metrics: m.metrics.central[s.ID], Frontier: m.shared.frontier(s.ID)}
		}
	}
	if err := m.master.Connect(links, sources); err != nil {
		return err
	}
	for _, t := range slices.Concat(m.tasks...) {
		t.started.Store(true)
	}
	return nil
}

// sourceConfig returns the configuration that the readers of a source see.
func (m *masterAttempt) sourceConfig(s *graph.Stage) connector.Config {
	c := connector.Config{Job: m.job.Graph.Job, Operator: s.ID, Attempt: m.master.Attempt().Number, MaxParallelism: s.MaxParallelism}
	if o := m.job.Checkpoint; o.Interval > 0 {
		c.CheckpointInterval, c.CheckpointTimeout = o.Interval, o.Timeout
	}
	return c
}

func (m *masterAttempt) broadcast(c command) {
	for _, t := range slices.Concat(m.tasks...) {
		t.out.send(c)
	}
}

// flushCommands sends the commands that linger.
func (m *masterAttempt) flushCommands() {
	for _, t := range slices.Concat(m.tasks...) {
		t.out.flush()
	}
}

func (l *link) send(c command) {
	c.Member = l.member
	if c.Expect != 0 || c.Complete != 0 || c.Committed != 0 {
		l.task.out.sendSoon(c)
	} else {
		l.task.out.send(c)
	}
}

func (l *link) PostTrigger(b *stage.Barrier) { l.send(command{Trigger: encodeBarrier(b)}) }
func (l *link) PostExpect(id int64)          { l.send(command{Expect: id}) }
func (l *link) PostDrain()                   { l.send(command{Drain: true}) }
func (l *link) PostComplete(id int64)        { l.send(command{Complete: id}) }
func (l *link) PostAborted(id int64)         { l.send(command{Aborted: id}) }
func (l *link) PostCommitted(id int64)       { l.send(command{Committed: id}) }

func (l *link) PostEvent(e stage.SourceEvent) {
	event := &sourceEvent{Seq: e.Seq, Splits: e.Splits, FirstWatermark: e.FirstWatermark, NoMoreSplits: e.NoMoreSplits, FirstSplitsAssigned: e.FirstSplitsAssigned}
	event.Wait, event.SplitsQueued = e.Wait, e.SplitsQueued
	var err error
	if event.Custom, err = encodeEvent(l.head, e.Custom); err != nil {
		l.task.attempt.cancel(err)
		return
	}
	l.send(command{Event: event})
}

// receive takes a Control frame of the task.
func (t *taskLink) receive(f *frame.Fields) error {
	if err := receiveEach(&t.in, f, t.handle); err != nil {
		return fmt.Errorf("vertex %q, subtask %d: %w", t.attempt.layout.Vertices[t.out.to.vertex].ID, t.out.to.subtask, err)
	}
	return nil
}

func (t *taskLink) handle(r *report) error {
	m := t.attempt
	switch {
	case r.Fail != nil:
		m.cancel(r.Fail.err())
	case r.Read > 0:
		health.AddRestored(m.ctx, r.Read)
	case r.Downloaded != nil && len(m.downloaded) < cap(m.downloaded):
		m.downloaded <- r.Downloaded
	case !t.started.Load():
		return fmt.Errorf("%w: a report has arrived before the start", frame.ErrMalformed)
	case r.Grants != nil:
		m.grants.add(r.Grants)
	case r.Ready && r.Revision != revision:
		return errMixedReleases
	case r.Ready:
		notify(m.ready)
	case r.Closed:
		notify(m.closed)
	case r.Opened != nil:
		m.savepoints.opened(r.Opened)
	case r.Progress != nil:
		m.metrics.update(r.Progress)
	case r.Member < 0 || r.Member >= len(t.members):
		return fmt.Errorf("%w: the vertex has no stage %d", frame.ErrMalformed, r.Member)
	default:
		return t.members[r.Member].handle(r)
	}
	return nil
}

func (l *link) handle(r *report) error {
	m := l.task.attempt
	c := m.master.Coordinator()
	switch {
	case r.Opening != nil:
		c.Opening(*r.Opening)
	case r.Prepared != nil:
		c.Prepared(l.id, r.Prepared.ID, r.Prepared.Operator, r.Prepared.Format, r.Prepared.Committables)
	case r.Ack != nil:
		c.Ack(*r.Ack)
	case r.Decline != nil:
		c.Decline(l.id, r.Decline.ID, r.Decline.err())
	case r.Dropped != 0:
		c.Decline(l.id, r.Dropped, coord.ErrCarrierGone)
	case r.Ended:
		c.Ended(l.id)
	case r.Reader != nil:
		event, err := decodeEvent(l.head, r.Reader.Event)
		if err != nil {
			return err
		}
		m.master.ToEnumerator(l.id.Stage, stage.ReaderMessage{Subtask: l.id.Subtask, Request: r.Reader.Request, Host: r.Reader.Host, Event: event})
	default:
		m.shared.handle(l, r)
	}
	return nil
}

// notify sends to c unless c is full.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// encodeEvent encodes a custom event of a source. It returns nil for a nil event.
func encodeEvent(source *graph.Node, event any) (*[]byte, error) {
	if event == nil {
		return nil, nil
	}
	data, err := stage.EncodeEvent(source, event)
	return new(append([]byte{}, data...)), err // JSON would turn a nil slice into a nil pointer.
}

func decodeEvent(source *graph.Node, data *[]byte) (any, error) {
	if data == nil {
		return nil, nil
	}
	return stage.DecodeEvent(source, *data)
}
