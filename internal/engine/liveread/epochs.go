package liveread

import (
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
	// These fields are constant once a subtask runs. leads holds the stages from which records reach a table.
	leads   map[*graph.Stage]bool
	tables  []*servedTable
	sources map[*graph.Node]*source
	parts   int

	// current is nil before the first state and after close.
	current atomic.Pointer[publication]

	mu sync.Mutex
	// begun counts the epochs. The last one is in flight while awaited parts have not sealed it.
	begun   int64
	awaited int
	began   time.Time
	// void is true if the epoch in flight does not separate the same records everywhere.
	void bool
	// onVoid has the arguments of OnVoid for that epoch.
	onVoid []func()
	// dirty counts the parts that have changed since their last epoch. again asks for an epoch in any case.
	dirty int
	again bool
	// unsettled counts the readers that are within a transaction. spoiled is the newest checkpoint that has met one.
	unsettled int
	spoiled   int64
	// Sync waits for an epoch from the number syncWanted on. synced is the newest epoch that has served it.
	syncWanted int64
	synced     atomic.Int64
	syncing    bool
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
	e := &Epochs{stepped: stepped, leads: map[*graph.Stage]bool{}, sources: map[*graph.Node]*source{}}
	e.ctx, e.cancel = context.WithCancel(ctx)
	for _, s := range served {
		t := &servedTable{
			epochs: e, index: len(e.tables), stage: s, target: TargetOf(s.Head()), parts: make([]part, s.Parallelism),
			log: changeLog{watchers: map[*watcher]struct{}{}}, reloadable: reloadableTables(s.Head()),
		}
		e.include(t, s, map[*graph.Stage]bool{})
		e.tables, e.parts = append(e.tables, t), e.parts+s.Parallelism
	}
	// The first epoch ends before the first poll, so a restored table answers even if a source is stuck at once.
	e.begun, e.awaited = 1, e.parts
	return e
}

// include notes that s and the stages before it lead to t.
func (e *Epochs) include(t *servedTable, s *graph.Stage, seen map[*graph.Stage]bool) {
	if seen[s] {
		return
	}
	seen[s], e.leads[s] = true, true
	if n := s.Head(); n.Role == graph.Source {
		if e.sources[n] == nil {
			e.sources[n] = &source{node: n, feeds: make([]*Feed, s.Parallelism), turn: make(chan struct{}, 1)}
		}
		t.sources = append(t.sources, e.sources[n])
	}
	for _, in := range s.Inputs {
		e.include(t, in.From, seen)
	}
}

// Includes reports whether the ends of epochs pass through a stage. e may be nil.
func (e *Epochs) Includes(s *graph.Stage) bool { return e != nil && e.leads[s] }

// Void discards the epoch in flight. Its end must still reach all tables.
func (e *Epochs) Void() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.void = true
	for _, notify := range e.onVoid {
		notify()
	}
	e.onVoid = nil
}

// OnVoid calls notify if the epoch in flight is void or becomes so. notify must neither block nor use e.
func (e *Epochs) OnVoid(notify func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.void {
		notify()
	} else {
		e.onVoid = append(e.onVoid, notify)
	}
}

// Syncing reports whether the end of the epoch in flight must follow the results of all earlier records, because
// Sync waits for it.
func (e *Epochs) Syncing() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.syncing
}

// beginLocked tells the sources to end an epoch, if one is wanted and possible. urgent skips the pause.
func (e *Epochs) beginLocked(urgent bool) {
	syncing := e.syncWanted > e.synced.Load()
	if e.awaited > 0 || e.unsettled > 0 || e.dirty == 0 && !e.again && !syncing || e.ctx.Err() != nil {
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
	e.awaited = e.parts
	e.void, e.again, e.syncing = false, false, syncing
	for _, s := range e.sources {
		for _, f := range s.feeds {
			f.task.PostEpoch()
		}
	}
}

func (e *Epochs) endPause() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pause = nil
	e.beginLocked(false)
}

// endLocked follows the last seal of the epoch in flight.
func (e *Epochs) endLocked() {
	e.again = e.again || e.void
	if !e.void {
		e.publishLocked(epochCut)
	}
	e.unsealLocked(epochCut)
	e.onVoid = e.onVoid[:0]
	if e.syncing && !e.void {
		e.synced.Store(e.begun)
		e.wakeReaders()
	}
	now := time.Now()
	if e.begun > 1 { // The first epoch includes the restore.
		e.notBefore = now.Add(min(max(pauseFactor*now.Sub(e.began), minPause), maxPause))
	}
	e.beginLocked(false)
}

func (e *Epochs) wakeReaders() {
	for _, t := range e.tables {
		t.target.events.raise()
	}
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
