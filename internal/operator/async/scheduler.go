package async

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

// scheduler runs the goroutines of a queue and keeps their time. Only now may be called from those
// goroutines.
type scheduler interface {
	// now returns the time since the scheduler was created.
	now() time.Duration
	// start calls run on a goroutine of group, with a context that ends after the timeout.
	start(ctx context.Context, group *sync.WaitGroup, timeout time.Duration, run func(context.Context)) error
	// resume lets the goroutines catch up with the clock, and next returns when it must be called.
	resume() error
	next() (at time.Duration, ok bool)
	// stop lets the goroutines end after their contexts have been canceled.
	stop()
}

// realTime is the scheduler of a running job. It reuses its goroutines, because a new goroutine
// would grow its stack again in every call.
type realTime struct {
	origin time.Time
	// idle has no buffer, so a send succeeds only if a goroutine is waiting for work.
	idle chan func()
}

func (r realTime) now() time.Duration        { return time.Since(r.origin) }
func (realTime) resume() error               { return nil }
func (realTime) next() (time.Duration, bool) { return 0, false }
func (r realTime) stop()                     { close(r.idle) }

func (r realTime) start(ctx context.Context, group *sync.WaitGroup, timeout time.Duration, run func(context.Context)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	first := func() {
		defer cancel()
		run(ctx)
	}
	select {
	case r.idle <- first:
	default:
		group.Go(func() {
			for work := first; work != nil; work = <-r.idle {
				work()
			}
		})
	}
	return nil
}

// Sleep waits for d, and returns the error of ctx if ctx ends first. If ctx belongs to a call in a
// stepped host, it waits on the virtual clock.
func Sleep(ctx context.Context, d time.Duration) error {
	if v, ok := ctx.Value(virtualKey{}).(*virtualTime); ok {
		return v.sleep(ctx, d)
	}
	if !backoff.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}
