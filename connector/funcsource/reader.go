package funcsource

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
)

// queue holds the records that an inbox has accepted and not yet emitted. The inbox's mutex guards it.
type queue[T any] struct {
	*inbox
	records []T
}

// add is inbox.accept for records, which it copies.
func (q *queue[T]) add(ctx context.Context, ack func(context.Context) error, records ...T) (end int64, _ error) {
	return q.accept(ctx, len(records), ack, func() { q.records = append(q.records, records...) })
}

// form is what differs between the readers of [New] and of [Receive].
type form interface {
	// begin is called when the reader receives the split.
	begin()
	// acknowledge takes over deliveries that a completed checkpoint holds. It must not block.
	acknowledge([]delivery)
	// end finishes those acknowledgments, finishes the inbox, and waits for the form's goroutines.
	end()
}

// errEnded is the cause of inbox.open.
var errEnded = errors.New("the job has stopped or is restarting")

// reader is the reader of every subtask. Only that of the first subtask gets the split.
type reader[T any] struct {
	control
	queue *queue[T]
}

func newReader[T any](q *queue[T], f form) *reader[T] {
	return &reader[T]{control{inbox: q.inbox, form: f}, q}
}

func (r *reader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	if !r.assigned {
		return connector.Nothing, nil
	}
	room := out.Room()
	if r.paused {
		room = 0
	}
	out.SetSplit(Split{}.SplitID())
	return r.inbox.take(room, func(n int) {
		q := r.queue
		for _, record := range q.records[:n] {
			out.Emit(record)
		}
		clear(q.records[:n])
		q.records = q.records[n:]
	})
}

// control has the methods of a reader that do not mention the type of its records.
type control struct {
	inbox            *inbox
	form             form
	assigned, paused bool
}

func (c *control) AddSplits(splits []Split) error {
	if len(splits) > 0 && !c.assigned {
		c.assigned = true
		c.form.begin()
	}
	return nil
}

func (c *control) Snapshot(checkpoint int64) ([]Split, error) {
	c.inbox.mark(checkpoint)
	return nil, nil
}

func (c *control) CheckpointComplete(checkpoint int64) error {
	c.form.acknowledge(c.inbox.complete(checkpoint))
	return nil
}

func (c *control) PauseSplits(pause, resume []string) error {
	id := Split{}.SplitID()
	c.paused = (c.paused || slices.Contains(pause, id)) && !slices.Contains(resume, id)
	c.inbox.ctx.Wake()
	return nil
}

func (c *control) Close() error {
	c.form.end()
	c.inbox.stopWatching()
	return nil
}

// CaughtUp implements connector.CatchUpReporter. Polls do not show it: under steady traffic some acknowledgment is
// always pending, so none of them returns connector.Nothing.
func (c *control) CaughtUp(string) (at time.Time, ok bool) {
	if !c.assigned {
		return time.Time{}, false
	}
	if c.inbox.hasUnread() {
		return time.Time{}, true
	}
	return time.Now(), true
}

// InitialBacklog implements connector.LoadReporter. The source has no initial load.
func (*control) InitialBacklog() (int64, bool) { return 0, true }

func (*control) Start() error          { return nil }
func (*control) NoMoreSplits() error   { return nil }
func (*control) HandleEvent(any) error { return nil }
