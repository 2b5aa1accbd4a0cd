package master

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/frontier"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/snapshot"
	"github.com/weirstream/weir/internal/stage"
	"github.com/weirstream/weir/internal/worker"
)

// enumerators runs one source's enumerator: all its callbacks on one
// goroutine, Run. Everything else posts functions to it.
type enumerator struct {
	id          string
	parallelism int
	log         *slog.Logger
	config      connector.Config
	metrics     *stage.Metrics
	frontier    *frontier.Frontier
	readers     []Link // by subtask
	factory     stage.SourceFactory
	restored    []byte
	// back are the restored splits, by former subtask, that the enumerator is
	// to deal out anew.
	back [][][]byte

	// running is true while run executes. awaited counts the calls for which a
	// barrier is waiting.
	running atomic.Bool
	awaited atomic.Int64

	ctx  context.Context // of the attempt; set by Run
	mu   sync.Mutex
	work []func() error
	wake chan struct{}

	// Owned by Run.
	inner      stage.Enumerator
	registered map[int]bool
	told       map[int]bool // readers that were told that no more splits come
	held       bool
	outbox     []func()
	// assigned is nil if no reader ever starts again alone.
	assigned *assignments
	calls    sync.WaitGroup
}

// newEnumerator prepares the enumerator of source id. stored is the source in the
// restored snapshot, or nil.
func newEnumerator(id string, factory stage.SourceFactory, s Source, readers []Link, stored *snapshot.Operator, log *slog.Logger) *enumerator {
	e := &enumerator{
		id: id, factory: factory, readers: readers, parallelism: len(readers), config: s.Config, metrics: s.Metrics, frontier: s.Frontier,
		log: log.With("operator", id), wake: make(chan struct{}, 1), registered: map[int]bool{}, told: map[int]bool{},
	}
	if stored != nil {
		e.restored = stored.Enumerator
		if factory.ReassignSplits() {
			for _, sub := range stored.Subtasks {
				e.back = append(e.back, sub.Splits)
			}
		}
	}
	if s.Replaceable {
		e.assigned = &assignments{}
	}
	return e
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

// Run makes the enumerator, starts it, gives it back what it is to deal out
// anew, registers the readers, and works until ctx ends or a callback fails.
// Snapshots come behind all of that.
func (e *enumerator) run(ctx context.Context) (err error) {
	e.running.Store(true)
	defer e.running.Store(false)
	ctx, cancel := context.WithCancel(frontier.NewContext(health.WithOperator(ctx, e.id), e.frontier))
	e.ctx = ctx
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
	return nil
}

// message hands a reader's message on, but for a request that was under way when
// the reader was told that no more splits come: that was the answer.
func (e *enumerator) message(m stage.ReaderMessage) {
	e.post(func() error {
		if m.Request && e.told[m.Subtask] {
			return nil
		}
		return e.inner.Message(m)
	})
}

// snapshot passes the state to fn and holds back what the enumerator sends
// until release: an assignment is then either in this state or, behind the
// barrier, in none of the snapshot.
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

// release sends what snapshot held back, and then calls done.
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

func (e *enumerator) complete(id int64) {
	e.post(func() error {
		if e.assigned != nil {
			e.assigned.complete(id)
		}
		return e.inner.CheckpointComplete(id)
	})
}

// newReader is a reader that has taken the place of a failed one.
type newReader struct {
	subtask int
	link    Link
	// held are its splits in the checkpoint that the enumerator is to deal out
	// anew.
	held [][]byte
}

// restart puts readers in the place of failed ones. What those were assigned
// and the checkpoint that the new ones start from does not hold comes back: all
// of it, before the first of them is there.
func (e *enumerator) restart(readers []newReader, checkpoint int64) {
	e.post(func() error {
		for _, r := range readers {
			delete(e.registered, r.subtask)
			delete(e.told, r.subtask)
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
		}
		return nil
	})
}
