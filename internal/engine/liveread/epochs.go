package liveread

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
)

// After an epoch, the next one waits for pauseFactor times its duration, within these bounds. Alignment and early
// flushes therefore take a small part of a busy job's time, and a single change does not wait.
const (
	pauseFactor        = 2
	minPause, maxPause = time.Millisecond, 100 * time.Millisecond
)

// Epochs advances the served tables of one run of a region together. The package comment describes the protocol.
// It is safe for concurrent use.
type Epochs struct {
	// ctx ends when the tables no longer answer.
	ctx    context.Context
	cancel context.CancelFunc
	// stepped is true if the reader's goroutine drives the subtasks.
	stepped bool
	// These fields are constant once a subtask runs. stages holds the stages from which records reach a table.
	stages  map[*graph.Stage]*progress
	tables  []*servedTable
	sources map[*graph.Node]*source
	// feeds counts the subtasks of the sources, and asyncDepth is the largest of all stages.
	feeds, asyncDepth int

	// current is nil before the first state and after close.
	current atomic.Pointer[publication]

	mu sync.Mutex
	// begun counts the epochs. The last one is in flight while awaited stages have not finished it.
	begun   int64
	awaited int
	began   time.Time
	// void is true if the epoch in flight ends within a transaction.
	void bool
	// barriers is the largest number of barriers that a feed has begun to send. unsent counts those that the feeds owe.
	barriers int64
	unsent   int
	// dirty counts the parts that have changed since their last epoch. again asks for an epoch in any case.
	dirty int
	again bool
	// unsettled counts the readers that are within a transaction. spoiled is the newest checkpoint that has met one.
	unsettled int
	spoiled   int64
	// Sync waits for an epoch from the number syncWanted on. synced is the newest epoch that has served it, and
	// syncs is raised when it grows.
	syncWanted int64
	synced     atomic.Int64
	syncs      signal
	round      syncRound
	notBefore  time.Time
	// pause is nil unless an epoch waits for notBefore.
	pause *time.Timer
}

// NewEpochs returns the Epochs of the stages of a region that serve a table, or nil if there are none. The tables
// answer until ctx ends.
func NewEpochs(ctx context.Context, served []*graph.Stage, stepped bool) *Epochs {
	if len(served) == 0 {
		return nil
	}
	e := &Epochs{stepped: stepped, stages: map[*graph.Stage]*progress{}, sources: map[*graph.Node]*source{}}
	e.ctx, e.cancel = context.WithCancel(ctx)
	for _, s := range served {
		t := &servedTable{
			epochs: e, index: len(e.tables), stage: s, target: TargetOf(s.Head()), parts: make([]part, s.Parallelism),
			loans: &processBudget.loans, reloadable: reloadableTables(s.Head()),
		}
		e.include(t, s, map[*graph.Stage]bool{})
		e.tables = append(e.tables, t)
	}
	// The first epoch ends before the first poll, so a restored table answers even if a source is stuck at once.
	e.begun, e.awaited = 1, len(e.stages)
	for _, s := range e.sources {
		s.stage.closed.Store(e.begun)
	}
	return e
}

// include notes that s and the stages before it lead to t.
func (e *Epochs) include(t *servedTable, s *graph.Stage, seen map[*graph.Stage]bool) {
	if seen[s] {
		return
	}
	seen[s] = true
	p := e.progressOf(s)
	if n := s.Head(); n.Role == graph.Source {
		if e.sources[n] == nil {
			e.sources[n] = &source{node: n, stage: p, feeds: make([]*Feed, s.Parallelism), turn: make(chan struct{}, 1)}
			e.feeds += s.Parallelism
		}
		q := &goalQueue{source: e.sources[n], reloadable: t.reloadable[n]}
		q.source.queues = append(q.source.queues, q)
		t.queues = append(t.queues, q)
	}
	for _, in := range s.Inputs {
		e.include(t, in.From, seen)
	}
}

// progressOf returns the progress of a stage. The first call connects it to that of its producers.
func (e *Epochs) progressOf(s *graph.Stage) *progress {
	if p := e.stages[s]; p != nil {
		return p
	}
	p := &progress{epochs: e, inputs: len(s.Inputs)}
	for _, in := range s.Inputs {
		from := e.progressOf(in.From)
		from.consumers = append(from.consumers, p)
		p.asyncDepth = max(p.asyncDepth, from.asyncDepth)
	}
	if s.Head().Asynchronous {
		p.asyncDepth++
	}
	e.stages[s], e.asyncDepth = p, max(e.asyncDepth, p.asyncDepth)
	return p
}

// Includes reports whether a stage leads to a served table. e may be nil.
func (e *Epochs) Includes(s *graph.Stage) bool { return e != nil && e.stages[s] != nil }

// beginLocked closes an epoch at the sources, if that is wanted and possible. urgent skips the pause.
func (e *Epochs) beginLocked(urgent bool) {
	syncing := e.syncWanted > e.synced.Load() && e.round.draining == 0
	if e.awaited > 0 || e.unsettled > 0 || e.unsent > 0 || e.dirty == 0 && !e.again && !syncing || e.ctx.Err() != nil {
		return
	}
	now := time.Now()
	if wait := e.notBefore.Sub(now); wait > 0 && !urgent && !syncing && !e.stepped {
		if e.pause == nil {
			e.pause = time.AfterFunc(wait, e.endPause)
		}
		return
	}
	e.begun = e.begun + 1
	e.began = now
	e.awaited = len(e.stages)
	e.void, e.again = false, false
	e.round.inFlight, e.round.metCalls = syncing, false
	if syncing {
		e.round.first = cmp.Or(e.round.first, e.begun)
	}
	for _, s := range e.sources {
		s.stage.closeLocked()
	}
	if e.awaited == 0 {
		e.endLocked()
	}
}

func (e *Epochs) endPause() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pause = nil
	e.beginLocked(false)
}

// endLocked is called when all stages have finished the epoch in flight.
func (e *Epochs) endLocked() {
	if e.ctx.Err() != nil {
		return
	}
	e.again = e.again || e.void
	if !e.void {
		e.publishLocked(epochCut)
		e.advanceRoundLocked()
	}
	now := time.Now()
	if e.begun > 1 { // The first epoch includes the restore.
		e.notBefore = now.Add(min(max(pauseFactor*now.Sub(e.began), minPause), maxPause))
	}
	e.beginLocked(false)
}

// close makes all tables of the region unavailable, and gives up their snapshots.
func (e *Epochs) close() {
	e.cancel()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.pause != nil {
		e.pause.Stop()
	}
	for kind := range cutKinds {
		e.unsealLocked(kind)
	}
	e.current.Swap(nil).release()
	for _, t := range e.tables {
		t.target.served.CompareAndSwap(t, nil)
	}
}

// signal wakes the goroutines that wait for an event. The zero value is ready.
type signal struct {
	mu sync.Mutex
	// raised is nil if nobody waits.
	raised chan struct{}
}

// next returns a channel that the next raise closes.
func (s *signal) next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.raised == nil {
		s.raised = make(chan struct{})
	}
	return s.raised
}

func (s *signal) raise() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.raised != nil {
		close(s.raised)
		s.raised = nil
	}
}
