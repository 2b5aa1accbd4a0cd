package stage

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
)

// Readable is an operator whose factory has a liveread.Target. It heads its stage.
type Readable interface {
	// Peek implements liveread.Subtask.Peek.
	Peek(liveread.Item) (any, error)
}

// ReadConfig is what the tasks of an attempt need to answer live reads.
type ReadConfig struct {
	// Checkpoints is true if the job can take checkpoints.
	Checkpoints bool
	// Waiting has a flag for each task that loads its second input first. The task keeps its flag set
	// during that load, and no task answers reads meanwhile.
	Waiting map[TaskID]*atomic.Bool
}

// liveReads is a task's attachment to a router.
type liveReads struct {
	*liveread.Router
	subtask *liveread.Subtask
	cancel  context.CancelFunc
}

// SortedRows returns the copy of the rows from which views read. The operator must serve a table. The task closes
// the writer.
func (c *Context) SortedRows() *liveread.Writer { return c.task.Epoch.Table }

// attachReads makes an open task answer live reads, if its first operator can.
func (t *Task) attachReads() error {
	if t.Reads == nil || liveread.TargetOf(t.Head) == nil {
		return nil
	}
	c := t.Contexts[0]
	ctx, cancel := context.WithCancel(c.Context)
	s := &liveread.Subtask{
		Context: ctx, Index: c.Subtask, Parallelism: c.Parallelism, MaxParallelism: c.MaxParallelism,
		Loaded: t.loadedForReads, Peek: t.Operators[0].(Readable).Peek,
	}
	if !c.Stepped {
		s.Checkpoints = t.Reads.Checkpoints
		s.Post = func(read func()) { t.mail.post(message{read: read}) }
	}
	t.reads = &liveReads{liveread.TargetOf(t.Head).Router, s, cancel}
	if err := t.reads.Attach(s); err != nil {
		return connector.Fatal(fmt.Errorf("operator %q: %w", c.Operator, err))
	}
	return nil
}

func (t *Task) detachReads() {
	if t.reads != nil {
		t.reads.cancel()
		t.reads.Detach(t.reads.subtask)
	}
}

// loadedForReads implements liveread.Subtask.Loaded.
func (t *Task) loadedForReads() bool {
	for _, waits := range t.Reads.Waiting {
		if waits.Load() {
			return false
		}
	}
	return t.Contexts[0].Load != graph.LoadAwaited || t.ends.loaded()
}
