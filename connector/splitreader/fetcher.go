package splitreader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// client is a SplitReader without the types of its elements and splits.
type client struct {
	io.Closer    // The SplitReader itself.
	fetch        func(ctx context.Context, into *anyBatch) error
	handleSplits func(added []connector.Split) error
	// caughtUp is nil unless the SplitReader is a CatchUpReporter.
	caughtUp func(connector.Split) time.Time
}

// fetcher runs one SplitReader on its own goroutine. The reader controls it through change and
// recycle, and receives its batches from a queue that all fetchers share.
type fetcher struct {
	elements *erased.Type
	open     func() (*client, error)
	queue    chan<- fetchedBatch
	wake     func()
	fail     func(error)
	free     chan *anyBatch

	mu        sync.Mutex
	pending   changes
	interrupt context.CancelFunc // cancels the fetch in progress

	changed chan struct{}
	// cannotPause is set once reader is open, if reader is not a Pauser.
	cannotPause atomic.Bool
	// opened is set once reader may be read by other goroutines.
	opened atomic.Bool

	// Owned by Run.
	reader *client
	paused map[string]bool // has an entry for each unfinished split
	active int             // number of splits that are not paused
	held   bool

	// Owned by the reader.
	name         string
	splits       int // number of splits that are not completely emitted
	pausedSplits int // number of those splits that are paused
	parked       int // batches of paused splits
	retire       context.CancelFunc
}

// fetchedBatch is a batch together with the fetcher that produced it.
type fetchedBatch struct {
	*anyBatch
	from *fetcher
}

// changes holds the updates that the fetcher applies between two fetches.
type changes struct {
	added  []connector.Split
	pauses []pause // in order
	hold   *bool
}

type pause struct{ pause, resume []string }

func (c *changes) empty() bool { return len(c.added) == 0 && len(c.pauses) == 0 && c.hold == nil }

func newFetcher(elements *erased.Type, open func() (*client, error), queue chan<- fetchedBatch, wake func(), fail func(error)) *fetcher {
	return &fetcher{
		elements: elements,
		open:     open,
		queue:    queue,
		wake:     wake,
		fail:     fail,
		free:     make(chan *anyBatch, cap(queue)+2),
		changed:  make(chan struct{}, 1),
		paused:   map[string]bool{},
	}
}

// change updates the pending changes and interrupts the fetch in progress. It may be called from
// any goroutine.
func (f *fetcher) change(apply func(*changes)) {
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
func (f *fetcher) Run(ctx context.Context) error {
	err := guard(func() (err error) {
		if f.reader, err = f.open(); err != nil {
			return err
		}
		_, pauses := f.reader.Closer.(Pauser)
		f.cannotPause.Store(!pauses)
		return nil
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

func (f *fetcher) fetchAll(ctx context.Context) error {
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
		b := f.emptyBatch()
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
func (f *fetcher) isIdle() bool {
	return f.active == 0 || f.held && f.cannotPause.Load()
}

// apply passes the pending changes to the SplitReader.
func (f *fetcher) apply() error {
	f.mu.Lock()
	c := f.pending
	f.pending = changes{}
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
			if err := f.reader.handleSplits(c.added); err != nil {
				return err
			}
		}
		if p, ok := f.reader.Closer.(Pauser); ok {
			for _, c := range c.pauses {
				p.PauseSplits(c.pause, c.resume)
			}
		}
		return nil
	})
}

func (f *fetcher) setPaused(ids []string, paused bool) {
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

// fetch calls Fetch once. The context's error from an interrupted fetch is not a failure.
func (f *fetcher) fetch(ctx context.Context, b *anyBatch) error {
	fetching, cancel := context.WithCancel(ctx)
	defer cancel()
	f.mu.Lock()
	f.interrupt = cancel
	if !f.pending.empty() {
		cancel()
	}
	f.mu.Unlock()

	err := guard(func() error { return f.reader.fetch(fetching, b) })

	f.mu.Lock()
	f.interrupt = nil
	f.mu.Unlock()
	switch {
	case err == nil || fetching.Err() == nil:
	case errors.Is(err, context.Canceled):
		err = nil
	case !errors.Is(err, connector.ErrFatal):
		// The error may be a real failure that coincides with the interruption, so it must not be dropped.
		err = fmt.Errorf("%w (the reader had interrupted this Fetch, because its splits changed; "+
			"if that caused the error, Fetch must return ctx.Err() instead)", err)
	}
	return cmp.Or(err, checkBatch(b), f.check(b))
}

// check returns an error if b belongs to a split that the SplitReader never had or has finished.
func (f *fetcher) check(b *anyBatch) error {
	if _, ok := f.paused[b.Split]; ok || b.Split == "" {
		return nil
	}
	return fmt.Errorf("a SplitReader fetched %d records of split %q, which it was not given or has finished; set Batch.Split to the SplitID of one of %q",
		len(b.Vals), b.Split, slices.Sorted(maps.Keys(f.paused)))
}

func (f *fetcher) emptyBatch() *anyBatch {
	select {
	case b := <-f.free:
		return b
	default:
		return &anyBatch{}
	}
}

func (f *fetcher) handOver(ctx context.Context, b *anyBatch) {
	if b.Split == "" {
		f.recycle(b)
		return
	}
	select {
	case f.queue <- fetchedBatch{b, f}:
		f.wake()
	case <-ctx.Done():
	}
}

// recycle makes a batch available for reuse. It may be called from any goroutine.
func (f *fetcher) recycle(b *anyBatch) {
	resetBatch(b, f.elements)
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
