package master

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// enumerator runs the enumerator of one source. All callbacks run on the goroutine of run, and
// other goroutines post functions to it.
type enumerator struct {
	id          string
	parallelism int
	log         *slog.Logger
	config      connector.Config
	metrics     *stage.Metrics
	frontier    *frontier.Frontier
	// feedsEventTime is jobcontext.Values.FeedsEventTime.
	feedsEventTime bool
	discardLabel   string
	readers        []Link // by subtask
	factory        stage.SourceFactory
	restored       []byte
	// back holds the restored splits that the enumerator must reassign, indexed by the subtask that
	// had them.
	back    [][][]byte
	attempt *recovery.Attempt
	options checkpoint.Options
	// checkpoint implements connector.RequestCheckpoint.
	checkpoint func()
	// acknowledges is set by connector.DeclareAcknowledgments.
	acknowledges atomic.Bool
	// failureLimit is set by jobcontext.Values.LimitFailures.
	failureLimit atomic.Pointer[jobcontext.FailureLimit]
	// startTime is nil unless --start-at applies to the source.
	startTime     *jobcontext.StartTime
	startPosition jobcontext.StartPosition
	// startRefusal is the error of a source that uses startTime, or nil.
	startRefusal error
	// input is snapshot.Operator.Input.
	input       string
	sourceStart jobcontext.SourceStart
	load        jobcontext.Load
	reload      worker.Reload
	// reloadsTables is jobcontext.Values.ReloadsTables.
	reloadsTables bool

	// running is true while run executes. awaited counts the calls for which a
	// barrier is waiting.
	running atomic.Bool
	awaited atomic.Int64

	ctx  context.Context // derived from the attempt's context; set by run
	mu   sync.Mutex
	work []func() error
	wake chan struct{}

	// Only the goroutine of run uses the following fields, except calls. While held is true, events
	// for readers are queued in outbox.
	inner        stage.Enumerator
	registered   map[int]bool
	noMoreSplits map[int]bool // readers that were sent NoMoreSplits
	held         bool
	outbox       []func()
	first        firstSplits
	// assigned is nil if no reader can be replaced within the attempt.
	assigned *assignments
	calls    sync.WaitGroup
}

// newEnumerator prepares the enumerator of source id. stored is the source in the
// restored snapshot, or nil.
func newEnumerator(id string, factory stage.SourceFactory, s Source, readers []Link, stored *snapshot.Operator, log *slog.Logger) *enumerator {
	e := &enumerator{
		id: id, factory: factory, readers: readers, parallelism: len(readers), config: s.Config, metrics: s.Metrics, frontier: s.Frontier,
		log: log.With("operator", id), wake: make(chan struct{}, 1), registered: map[int]bool{}, noMoreSplits: map[int]bool{},
	}
	if stored != nil {
		e.restored = stored.Enumerator
		e.startPosition.Set(stored.StartPosition)
		if factory.ReassignSplits() {
			for _, sub := range stored.Subtasks {
				e.back = append(e.back, sub.Splits)
			}
		}
	}
	if stored.HasSplitTimes() {
		for subtask := range readers {
			e.first.waiting = append(e.first.waiting, subtask)
		}
	}
	if s.Replaceable {
		e.assigned = &assignments{}
	}
	return e
}

// loadOf returns the status of the initial load of a source's stage.
func (m *Master) loadOf(s *graph.Stage) jobcontext.Load {
	switch {
	case s.Backlog == graph.LoadAwaited:
		return jobcontext.LoadPending
	case s.Load != graph.LoadAwaited:
		return jobcontext.LoadNotAwaited
	case m.restored.Loaded(s.Head().ID):
		return jobcontext.LoadRestored
	}
	return jobcontext.LoadPending
}

// post queues work for the enumerator's goroutine.
func (e *enumerator) post(f func() error) {
	e.mu.Lock()
	e.work = append(e.work, f)
	e.mu.Unlock()
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// run creates and starts the source's enumerator, returns the splits to reassign, and registers the
// readers. Only then does it execute posted work, including snapshots, until ctx ends or a callback
// fails.
func (e *enumerator) run(ctx context.Context) (err error) {
	e.running.Store(true)
	defer e.running.Store(false)
	ctx, cancel := context.WithCancel(frontier.NewContext(health.WithOperator(ctx, e.id), e.frontier))
	e.ctx = jobcontext.With(ctx, func(v *jobcontext.Values) {
		v.SourceStart = e.sourceStart
		v.Load = e.load
		v.FeedsEventTime = e.feedsEventTime
		v.DiscardLabel = e.discardLabel
		v.Reload, v.ReloadNeed, v.ReloadsTables = e.reload.Tables, e.reload.Need, e.reloadsTables
		v.StartTime = e.startTime
		v.StartPosition = &e.startPosition
		v.Lineage = e.attempt.Lineage
		v.Fresh = e.attempt.Fresh()
		v.FormerLineages = map[string]int64{}
		for _, former := range e.attempt.FormerLineages {
			v.FormerLineages[former.Lineage] = former.LastAttempt
		}
		v.RequestCheckpoint, v.DeclareAcknowledgments = e.checkpoint, e.declareAcknowledgments
		v.LimitFailures = e.failureLimit.Store
		v.DelayFirstSplits = e.delayFirstSplits
		v.DeclareSplitQueue = func(queued func() bool) { e.first.queued = queued }
	})
	defer func() {
		cancel()
		e.calls.Wait()
		if e.inner != nil {
			if cerr := worker.Guard(e.inner.Close); cerr != nil && err == nil {
				err = e.wrap(cerr)
			}
		}
	}()
	if err := worker.Guard(e.start); err != nil {
		return e.wrap(err)
	}
	if e.restored == nil && e.startTime != nil && e.startTime.Ignored() {
		e.log.Warn("--start-at applies only to sources that can begin at a timestamp, such as those of Kafka and JetStream, outside a hybrid source; this source begins at its own start position")
	}
	for {
		for _, f := range e.take() {
			if err := worker.Guard(f); err != nil {
				return e.wrap(err)
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.wake:
		}
	}
}

func (e *enumerator) wrap(err error) error {
	return fmt.Errorf("source %q: %w", e.id, err)
}

func (e *enumerator) take() []func() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	w := e.work
	e.work = nil
	return w
}

func (e *enumerator) start() error {
	inner, err := e.factory.NewEnumerator(e, e.restored)
	if err != nil {
		return err
	}
	e.inner = inner
	if e.startRefusal != nil && !e.startTime.Ignored() {
		return e.startRefusal
	}
	if err := inner.Start(); err != nil {
		return err
	}
	e.frontier.EnumeratorStarted()
	for subtask, splits := range e.back {
		if len(splits) == 0 {
			continue
		}
		if err := inner.AddSplitsBack(splits, subtask); err != nil {
			return err
		}
	}
	e.back = nil
	for i := range e.readers {
		e.registered[i] = true
		if err := inner.AddReader(i); err != nil {
			return err
		}
	}
	e.first.started = true
	return e.announceFirstSplits()
}

// message passes a reader's message to the enumerator. It drops a split request that was in flight
// when the reader was sent NoMoreSplits, because that event answers the request.
func (e *enumerator) message(m stage.ReaderMessage) {
	e.post(func() error {
		if m.Request && e.noMoreSplits[m.Subtask] {
			return nil
		}
		return e.inner.Message(m)
	})
}

// snapshot passes the enumerator's state to fn and holds back its events until release. A split is
// then either in this state or assigned before the barrier, and a later assignment reaches its
// reader only after the barrier.
func (e *enumerator) snapshot(id int64, fn func(state []byte, err error)) {
	e.post(func() error {
		s, err := e.inner.Snapshot(id)
		e.held = true
		if e.assigned != nil {
			e.assigned.snapshot(id)
		}
		fn(s, err)
		return nil
	})
}

// release sends the events that were held back since snapshot, and then calls done.
func (e *enumerator) release(done func()) {
	e.post(func() error {
		e.held = false
		for _, f := range e.outbox {
			f()
		}
		e.outbox = nil
		done()
		return nil
	})
}

func (e *enumerator) complete(id, oldest int64) {
	e.post(func() error {
		if e.assigned != nil {
			e.assigned.complete(id)
		}
		if err := e.inner.CheckpointComplete(id); err != nil {
			return err
		}
		if l, ok := e.inner.(connector.RetentionListener); ok {
			return l.OldestRetained(oldest)
		}
		return nil
	})
}

// newReader is a reader that replaces a failed reader.
type newReader struct {
	subtask int
	link    Link
	// held are the reader's splits in the checkpoint, if the enumerator must reassign them.
	held [][]byte
	// hasTimes is true if the checkpoint has the event time of splits.
	hasTimes bool
}

// restart replaces failed readers with readers restored from a checkpoint. It returns the splits
// that the failed readers were assigned after that checkpoint to the enumerator. All splits are
// returned before the first new reader is registered.
func (e *enumerator) restart(readers []newReader, checkpoint int64) {
	e.post(func() error {
		for _, r := range readers {
			delete(e.registered, r.subtask)
			delete(e.noMoreSplits, r.subtask)
			e.readers[r.subtask] = r.link
		}
		for _, r := range readers {
			back := e.assigned.takeBack(r.subtask, checkpoint, r.held)
			if len(back) == 0 {
				continue
			}
			if err := e.inner.AddSplitsBack(back, r.subtask); err != nil {
				return err
			}
		}
		for _, r := range readers {
			e.registered[r.subtask] = true
			if err := e.inner.AddReader(r.subtask); err != nil {
				return err
			}
			if r.hasTimes || e.first.always {
				e.first.waiting = append(e.first.waiting, r.subtask)
			}
		}
		return e.announceFirstSplits()
	})
}
