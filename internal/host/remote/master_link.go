package remote

import (
	"fmt"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// link is the master's end of the connection to one subtask. It implements master.Link.
type link struct {
	attempt *masterAttempt
	id      stage.TaskID
	head    *graph.Node
	out     controlWriter
	// started is true once the subtask may send reports.
	started atomic.Bool
	// in belongs to the goroutine that reads the socket.
	in controlReader
}

func (m *masterAttempt) newLinks(index int, s *graph.Stage, parallelism int) []*link {
	links := make([]*link, parallelism)
	for i := range links {
		links[i] = &link{
			attempt: m, id: stage.TaskID{Stage: s.ID, Subtask: i}, head: s.Head(),
			out: controlWriter{out: m.out, to: address{int64(index), int64(i)}},
		}
	}
	return links
}

// connect passes the links to the master.
func (m *masterAttempt) connect() error {
	links, sources := master.Links{}, map[string]master.Source{}
	m.shared.setPlan(m.master.Plan())
	for i, s := range m.master.Plan().Stages {
		for _, l := range m.links[i] {
			links[l.id] = l
		}
		if s.Head().Role == graph.Source {
			sources[s.ID] = master.Source{Config: m.sourceConfig(s), Metrics: m.metrics.central[s.ID], Frontier: m.shared.frontier(s.ID)}
		}
	}
	if err := m.master.Connect(links, sources); err != nil {
		return err
	}
	for _, l := range links {
		l.(*link).started.Store(true)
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
	for _, links := range m.links {
		for _, l := range links {
			l.out.send(c)
		}
	}
}

func (l *link) PostTrigger(b *stage.Barrier) { l.out.send(command{Trigger: encodeBarrier(b)}) }
func (l *link) PostExpect(id int64)          { l.out.send(command{Expect: id}) }
func (l *link) PostDrain()                   { l.out.send(command{Drain: true}) }
func (l *link) PostComplete(id int64)        { l.out.send(command{Complete: id}) }
func (l *link) PostAborted(id int64)         { l.out.send(command{Aborted: id}) }
func (l *link) PostCommitted(id int64)       { l.out.send(command{Committed: id}) }

func (l *link) PostEvent(e stage.SourceEvent) {
	event := &sourceEvent{Seq: e.Seq, Splits: e.Splits, NoMoreSplits: e.NoMoreSplits, FirstSplitsAssigned: e.FirstSplitsAssigned}
	var err error
	if event.Custom, err = encodeEvent(l.head, e.Custom); err != nil {
		l.attempt.cancel(err)
		return
	}
	l.out.send(command{Event: event})
}

// receive takes a Control frame of the subtask.
func (l *link) receive(f *frame.Fields) error {
	var r report
	complete, err := l.in.receive(f, &r)
	if complete && !l.started.Load() {
		err = fmt.Errorf("%w: a report has arrived before the start", frame.ErrMalformed)
	} else if complete {
		err = l.handle(&r)
	}
	if err != nil {
		return fmt.Errorf("stage %q, subtask %d: %w", l.id.Stage, l.id.Subtask, err)
	}
	return nil
}

func (l *link) handle(r *report) error {
	m := l.attempt
	c := m.master.Coordinator()
	switch {
	case r.Grants != nil:
		m.grants.add(r.Grants)
	case r.Ready:
		notify(m.ready)
	case r.Closed:
		notify(m.closed)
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
	case r.Fail != nil:
		m.cancel(r.Fail.err())
	case r.Reader != nil:
		event, err := decodeEvent(l.head, r.Reader.Event)
		if err != nil {
			return err
		}
		m.master.ToEnumerator(l.id.Stage, stage.ReaderMessage{Subtask: l.id.Subtask, Request: r.Reader.Request, Host: r.Reader.Host, Event: event})
	case r.Opened != nil:
		m.savepoints.opened(r.Opened)
	case r.Progress != nil:
		m.metrics.update(l.id, r.Progress)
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
