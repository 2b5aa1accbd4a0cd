package liveread

import (
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/jobcontext"
)

// source is a source whose records reach a served table.
type source struct {
	node  *graph.Node
	stage *progress
	// feeds is indexed by subtask.
	feeds []*Feed

	// turn is held during a call of connector.Tail.End, and guards last. asked counts those calls.
	turn  chan struct{}
	asked atomic.Int64
	last  foundEnd

	// queues has an element for each table that the source leads to.
	queues []*goalQueue
}

// foundEnd is a result of connector.Tail.End. The zero value is no result.
type foundEnd struct {
	// call is the number of the call, from 1.
	call int64
	end  any
}

// SourceTask is the task of a Feed. Any goroutine may call its method, which does not block.
type SourceTask interface {
	// PostObserve makes the task call Feed.Observe between two polls.
	PostObserve()
}

// Feed connects one subtask of a source to the Epochs. The subtask's goroutine calls its methods, which accept a
// nil Feed. Their argument loaded is true once the subtask has passed on the end of its initial load.
type Feed struct {
	epochs *Epochs
	source *source
	task   SourceTask
	// tail is nil unless the reader has called connector.TrackTail.
	tail      atomic.Pointer[jobcontext.Tail]
	unsettled bool
	// barriers counts the calls of BeginCheckpoint.
	barriers int64
}

// NewFeed returns the feed of a subtask, or nil unless it is a source that leads to a served table. e may be nil.
func (e *Epochs) NewFeed(s *graph.Stage, subtask int) *Feed {
	if e == nil || e.sources[s.Head()] == nil {
		return nil
	}
	f := &Feed{epochs: e, source: e.sources[s.Head()]}
	f.source.feeds[subtask] = f
	return f
}

// Bind must be called before any subtask runs.
func (f *Feed) Bind(task SourceTask) {
	if f != nil {
		f.task = task
	}
}

// Track implements jobcontext.Values.Track. f must not be nil.
func (f *Feed) Track(t jobcontext.Tail) (untrack func()) {
	f.tail.Store(&t)
	return func() { f.tail.CompareAndSwap(&t, nil) }
}

// Observe follows each poll.
func (f *Feed) Observe(loaded bool) {
	if f == nil {
		return
	}
	tail := f.tail.Load()
	// During the load, the tables that depend on the source show nothing, and the others need not wait.
	if unsettled := loaded && tail != nil && !(*tail).Settled(); unsettled != f.unsettled {
		f.unsettled = unsettled
		f.epochs.noteUnsettled(unsettled)
	}
	if tail == nil {
		return
	}
	for _, q := range f.source.queues {
		q.observe(*tail)
	}
}

// noteUnsettled counts a reader that enters or leaves a transaction. An epoch ends at once after the transaction,
// because the next poll may begin another.
func (e *Epochs) noteUnsettled(unsettled bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if unsettled {
		e.unsettled++
		return
	}
	e.unsettled, e.again = e.unsettled-1, true
	e.beginLocked(true)
}

// Unsettled reports whether the reader was within a transaction at the last call of Observe.
func (f *Feed) Unsettled() bool { return f != nil && f.unsettled }

// EndEpoch precedes Member.Next.
func (f *Feed) EndEpoch(loaded bool) {
	f.Observe(loaded)
	if f.Unsettled() {
		f.epochs.mu.Lock()
		defer f.epochs.mu.Unlock()
		f.epochs.void = true
	}
}

// BeginCheckpoint keeps further epochs from being closed until all feeds have called Checkpoint. The host must give every
// barrier to all sources, even if it is aborted. Between the two calls, the subtask must end an epoch that is due.
func (f *Feed) BeginCheckpoint() {
	if f == nil {
		return
	}
	e := f.epochs
	e.mu.Lock()
	defer e.mu.Unlock()
	f.barriers++
	if f.barriers > e.barriers {
		e.barriers = f.barriers
		e.unsent += e.feeds
	}
}

// Checkpoint precedes the barrier of a checkpoint.
func (f *Feed) Checkpoint(id int64, loaded bool) {
	if f == nil {
		return
	}
	f.Observe(loaded)
	e := f.epochs
	e.mu.Lock()
	defer e.mu.Unlock()
	if f.unsettled {
		e.spoiled = max(e.spoiled, id)
	}
	e.unsent--
	e.beginLocked(false)
}
