package splitreader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
)

// fetcher runs one SplitReader on its own goroutine. The reader controls it through change and
// recycle, and receives its batches from a queue that all fetchers share.
type fetcher[E any, S connector.Split] struct {
	open  func() (SplitReader[E, S], error)
	queue chan<- fetchedBatch[E, S]
	wake  func()
	fail  func(error)
	free  chan *Batch[E]

	mu        sync.Mutex
	pending   changes[S]
	interrupt context.CancelFunc // cancels the fetch in progress

	changed chan struct{}
	// cannotPause is set once reader is open, if reader is not a Pauser.
	cannotPause atomic.Bool
	// opened is set once reader may be read by other goroutines.
	opened atomic.Bool

	// Owned by Run.
	reader SplitReader[E, S]
	paused map[string]bool // has an entry for each unfinished split
	active int             // number of splits that are not paused
	held   bool

	// Owned by the reader.
	name   string
	splits int // number of splits that are not completely emitted
	parked int // batches of paused splits
	retire context.CancelFunc
}

// fetchedBatch is a batch together with the fetcher that produced it.
type fetchedBatch[E any, S connector.Split] struct {
	*Batch[E]
	from *fetcher[E, S]
}

// changes holds the updates that the fetcher applies between two fetches.
type changes[S connector.Split] struct {
	added  []S
	pauses []pause // in order
	hold   *bool
}

type pause struct{ pause, resume []string }

func (c *changes[S]) empty() bool { return len(c.added) == 0 && len(c.pauses) == 0 && c.hold == nil }

func newFetcher[E any, S connector.Split](open func() (SplitReader[E, S], error), queue chan<- fetchedBatch[E, S], wake func(), fail func(error)) *fetcher[E, S] {
	return &fetcher[E, S]{
		open:    open,
		queue:   queue,
		wake:    wake,
		fail:    fail,
		free:    make(chan *Batch[E], cap(queue)+2),
		changed: make(chan struct{}, 1),
		paused:  map[string]bool{},
	}
}

// change updates the pending changes and interrupts the fetch in progress. It may be called from
// any goroutine.
func (f *fetcher[E, S]) change(apply func(*changes[S])) {
	f.mu.Lock()
	defer f.mu.Unlock()
	apply(&f.pending)
	if f.interrupt != nil {
		f.interrupt()
	}
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// Run opens the SplitReader, fetches until ctx ends or a fetch fails, and then closes the
// SplitReader. It returns only the error of Close; other errors go to f.fail.
func (f *fetcher[E, S]) Run(ctx context.Context) error {
	err := guard(func() (err error) {
		f.reader, err = f.open()
		_, pauses := f.reader.(Pauser)
		f.cannotPause.Store(err == nil && !pauses)
		return err
	})
	if err != nil {
		f.fail(err)
		return nil
	}
	f.opened.Store(true)
	if err := f.fetchAll(ctx); err != nil && ctx.Err() == nil {
		f.fail(err)
	}
	return guard(f.reader.Close)
}

func (f *fetcher[E, S]) fetchAll(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := f.apply(); err != nil {
			return err
		}
		if f.isIdle() {
			select {
			case <-f.changed:
			case <-ctx.Done():
			}
			continue
		}
		b := f.batch()
		if err := f.fetch(ctx, b); err != nil {
			return err
		}
		if b.Finished {
			f.setPaused([]string{b.Split}, true)
			delete(f.paused, b.Split)
		}
		f.handOver(ctx, b)
	}
	return nil
}

// isIdle reports whether there is currently nothing to fetch.
func (f *fetcher[E, S]) isIdle() bool {
	return f.active == 0 || f.held && f.cannotPause.Load()
}

// apply passes the pending changes to the SplitReader.
func (f *fetcher[E, S]) apply() error {
	f.mu.Lock()
	c := f.pending
	f.pending = changes[S]{}
	f.mu.Unlock()
	for _, s := range c.added {
		f.paused[s.SplitID()] = false
		f.active++
	}
	for _, p := range c.pauses {
		f.setPaused(p.pause, true)
		f.setPaused(p.resume, false)
	}
	if c.hold != nil {
		f.held = *c.hold
	}
	return guard(func() error {
		if len(c.added) > 0 {
			if err := f.reader.HandleSplits(c.added); err != nil {
				return err
			}
		}
		if p, ok := f.reader.(Pauser); ok {
			for _, c := range c.pauses {
				p.PauseSplits(c.pause, c.resume)
			}
		}
		return nil
	})
}

func (f *fetcher[E, S]) setPaused(ids []string, paused bool) {
	for _, id := range ids {
		was, ok := f.paused[id]
		if !ok || was == paused {
			continue
		}
		f.paused[id] = paused
		if paused {
			f.active--
		} else {
			f.active++
		}
	}
}

// fetch calls Fetch once. An interrupted fetch is not an error.
func (f *fetcher[E, S]) fetch(ctx context.Context, b *Batch[E]) error {
	fetching, cancel := context.WithCancel(ctx)
	defer cancel()
	f.mu.Lock()
	f.interrupt = cancel
	if !f.pending.empty() {
		cancel()
	}
	f.mu.Unlock()

	err := guard(func() error { return f.reader.Fetch(fetching, b) })

	f.mu.Lock()
	f.interrupt = nil
	f.mu.Unlock()
	if err != nil && fetching.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}
	return cmp.Or(err, b.check(), f.check(b))
}

// check returns an error if b belongs to a split that the SplitReader never had or has finished.
func (f *fetcher[E, S]) check(b *Batch[E]) error {
	if _, ok := f.paused[b.Split]; ok || b.Split == "" {
		return nil
	}
	return fmt.Errorf("a SplitReader fetched %d records of split %q, which it was not given or has finished; set Batch.Split to the SplitID of one of %q",
		len(b.Vals), b.Split, slices.Sorted(maps.Keys(f.paused)))
}

func (f *fetcher[E, S]) batch() *Batch[E] {
	select {
	case b := <-f.free:
		return b
	default:
		return &Batch[E]{}
	}
}

func (f *fetcher[E, S]) handOver(ctx context.Context, b *Batch[E]) {
	if b.Split == "" {
		f.recycle(b)
		return
	}
	select {
	case f.queue <- fetchedBatch[E, S]{b, f}:
		f.wake()
	case <-ctx.Done():
	}
}

// recycle makes a batch available for reuse. It may be called from any goroutine.
func (f *fetcher[E, S]) recycle(b *Batch[E]) {
	b.reset()
	select {
	case f.free <- b:
	default:
	}
}

// guard turns a panic in the connector's code into an error.
func guard(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("split reader panicked: %v\n%s", p, debug.Stack())
		}
	}()
	return fn()
}
