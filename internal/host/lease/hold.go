package lease

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
)

const (
	// listEvery is how often the holder lists the lease. In between it asks only for the next term,
	// which is cheaper but misses a term that has already been deleted.
	listEvery = time.Minute
	// renewLimit is the deadline of each request of a renewal.
	renewLimit = 10 * time.Second
	// maxRenewing limits the renewals in progress. It delays a renewal only if the storage ignores deadlines.
	maxRenewing = int(renewLimit/renewEvery) + 1
	// holding names the holder's work in the health monitor.
	holding = "keeping the job's lease"
)

// ErrLost means that another process has taken the lease.
var ErrLost = errors.New("another process has taken the job's lease")

// Hold keeps the lease, which must be held. It returns nil when ctx ends, and an error that wraps
// ErrLost when another process has taken the lease. Failures of the storage never end it: they are
// retried and, once a standby watches the lease, reported to the health monitor of ctx.
//
// Hold calls held on the caller's goroutine, about every two seconds, when it has confirmed that no
// other process has taken the lease.
func (l *Lease) Hold(ctx context.Context, held func()) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { l.deleteOlder(ctx) })
	wg.Go(func() { l.keepRenewing(ctx) })
	err := l.keepChecking(ctx, held)
	cancel()
	wg.Wait()
	if err != nil {
		l.term = 0
	}
	return err
}

// deleteOlder deletes the files of lower terms.
func (l *Lease) deleteOlder(ctx context.Context) {
	blobs := l.within(requestLimit).blobs
	for _, name := range l.older {
		if err := blobs.Delete(ctx, name); err != nil {
			if ctx.Err() == nil {
				l.log.Warn("could not delete an old file of the lease; the next start tries again", "error", err)
			}
			return
		}
	}
}

// report records the result of a renewal or a check. Without a standby nothing depends on the lease,
// so a failure is not a problem of the job.
func (l *Lease) report(ctx context.Context, retry *health.Retry, err error) {
	switch {
	case err == nil:
		retry.Succeeded()
	case l.watched.Load():
		retry.Failed(l.blobs.String(), err)
	case ctx.Err() == nil:
		l.log.Debug("could not read the lease, which no standby watches", "error", err)
	}
}

// keepRenewing begins a renewal every renewEvery, even if earlier renewals are still in progress.
func (l *Lease) keepRenewing(ctx context.Context) {
	retry := health.NewRetry(ctx, holding)
	defer retry.Succeeded()
	var (
		wg    sync.WaitGroup
		slots = make(chan struct{}, maxRenewing)
		mu    sync.Mutex
		// reported is the highest renewal that has ended. The result of a lower one is out of date.
		reported int64
	)
	defer wg.Wait()
	for n := int64(1); ; n++ {
		select {
		case slots <- struct{}{}:
			wg.Go(func() {
				defer func() { <-slots }()
				err := l.renew(ctx, n)
				mu.Lock()
				defer mu.Unlock()
				if n > reported {
					reported = n
					l.report(ctx, retry, err)
				}
			})
		default:
			l.report(ctx, retry, fmt.Errorf("the storage has not answered %d renewals", maxRenewing))
		}
		if !backoff.Sleep(ctx, renewEvery) {
			return
		}
	}
}

// renew writes renewal n if a standby has asked for renewals. A job without a standby writes nothing.
func (l *Lease) renew(ctx context.Context, n int64) error {
	f := l.within(renewLimit)
	if !l.watched.Load() {
		if _, found, err := f.get(ctx, l.term, watchedFile); !found {
			return err
		}
		l.watched.Store(true)
	}
	r := l.self
	r.Renewals = n
	return f.put(ctx, l.term, renewalFile, r)
}

// keepChecking returns ErrLost when a higher term exists, and nil when ctx ends.
func (l *Lease) keepChecking(ctx context.Context, held func()) error {
	retry := health.NewRetry(ctx, holding)
	defer retry.Succeeded()
	// listed and checked are the times at which the last successful listing and check began.
	listed, checked := time.Now(), time.Now()
	for {
		began := time.Now()
		list := began.Sub(listed) >= listEvery || began.Sub(checked) >= expiry
		err := l.check(ctx, list)
		if errors.Is(err, ErrLost) {
			return err
		}
		if err == nil {
			checked = began
			if list {
				listed = began
			}
			held()
		}
		l.report(ctx, retry, err)
		if !backoff.Sleep(ctx, renewEvery) {
			return nil
		}
	}
}

// check returns ErrLost if the next term exists or, with list, if any higher term exists.
func (l *Lease) check(ctx context.Context, list bool) error {
	f, next := l.within(requestLimit), l.term+1
	if list {
		highest, _, err := f.list(ctx)
		if err != nil || highest <= l.term {
			return err
		}
		next = highest
	}
	data, found, err := f.get(ctx, next, termFile)
	if !found && !list {
		return err
	}
	successor, _ := parseRecord(data) // The record only names the process in the message.
	return fmt.Errorf("%w (%s)", ErrLost, successor)
}
