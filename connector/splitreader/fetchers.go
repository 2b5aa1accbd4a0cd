package splitreader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// fetchers starts and stops the fetchers of a reader according to its Model. Except for fail and
// closed, its methods are called on the reader's goroutine.
type fetchers struct {
	elements *erased.Type
	model    Model[connector.Split]
	open     func() (*client, error)
	// own is the SplitReader passed to New, or nil if the reader opens SplitReaders on demand.
	own     io.Closer
	queue   chan fetchedBatch
	wake    func()
	log     func() *slog.Logger
	running map[string]*fetcher

	ctx  context.Context
	stop context.CancelFunc // nil before start
	live sync.WaitGroup
	gone chan struct{} // closed when all fetchers have ended after close

	mu      sync.Mutex
	failure error
	closing error // errors from closing SplitReaders at shutdown
}

func (m *fetchers) start(ctx context.Context) {
	m.ctx, m.stop = context.WithCancel(ctx)
	if m.own != nil {
		m.run("")
	}
}

func (m *fetchers) run(name string) *fetcher {
	f := newFetcher(m.elements, m.open, m.queue, m.wake, m.fail)
	f.name = name
	ctx, cancel := context.WithCancel(m.ctx)
	f.retire = cancel
	m.running[name] = f
	m.live.Go(func() {
		defer cancel()
		if err := f.Run(ctx); err != nil {
			m.closed(err)
		}
	})
	return f
}

func (m *fetchers) fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failure = cmp.Or(m.failure, err)
	m.wake()
}

// closed records that closing a SplitReader failed. Before shutdown this is only logged: the splits
// of that SplitReader have been read, so no data is lost.
func (m *fetchers) closed(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() == nil {
		m.log().Warn("cannot close a split reader", "error", err)
		return
	}
	m.closing = errors.Join(m.closing, err)
}

// err returns the first failure of any fetcher, or nil.
func (m *fetchers) err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.failure
}

// add passes splits to their fetchers and returns the fetcher of each split.
func (m *fetchers) add(splits []connector.Split) []*fetcher {
	added := map[*fetcher][]connector.Split{}
	of := make([]*fetcher, len(splits))
	for i, s := range splits {
		name := m.model.name(s)
		f := m.running[name]
		if f == nil {
			f = m.run(name)
		}
		f.splits++
		of[i], added[f] = f, append(added[f], s)
	}
	for f, splits := range added {
		f.change(func(c *changes) { c.added = append(c.added, splits...) })
	}
	return of
}

// finished records that a split of f has finished. It stops f after its last split, unless the
// model keeps fetchers.
func (m *fetchers) finished(f *fetcher) {
	f.splits--
	if f.splits == 0 && !m.model.keep {
		delete(m.running, f.name)
		f.retire()
	}
}

// close stops all fetchers and waits for them up to timeout. It may be called more than once.
func (m *fetchers) close(timeout time.Duration) error {
	if m.stop == nil {
		if m.own == nil {
			return nil
		}
		return guard(m.own.Close)
	}
	if m.gone == nil {
		m.gone = make(chan struct{})
		m.stop()
		go func() {
			m.live.Wait()
			close(m.gone)
		}()
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-m.gone:
		m.mu.Lock()
		defer m.mu.Unlock()
		err := m.closing
		m.closing = nil // a second close succeeds
		return err
	case <-timer.C:
		return fmt.Errorf("cannot close the reader: a fetch did not return within %v of being canceled; SplitReader.Fetch must return when its context ends", timeout)
	}
}
