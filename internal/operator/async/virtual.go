package async

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// blockedAfter is how long, in real time, a call in a stepped host may run without sleeping.
const blockedAfter = 10 * time.Second

var errBlocked = fmt.Errorf("a call has blocked for %v of real time, but a harness waits for each call and its clock stands still meanwhile: "+
	"to simulate a slow call, use streamtest.Sleep; to test real waits, use streamtest.Run", blockedAfter)

// virtualTime is the scheduler of a stepped host. One goroutine runs at a time, until it ends or
// calls Sleep, while the stage waits. A call therefore takes no virtual time unless it sleeps, and
// the order of all events is deterministic. A timeout precedes a wake-up at the same time.
type virtualTime struct {
	millis func() int64
	origin int64
	// yield receives a value when the running goroutine ends or sleeps.
	yield chan struct{}

	mu sync.Mutex
	// timeouts and sleepers are ordered by time, and then by creation.
	timeouts []*virtualContext
	sleepers []sleeper
	stopped  bool
}

type sleeper struct {
	ctx   context.Context
	until time.Duration
	wake  chan struct{}
}

// virtualContext is the context of a call. It reports no deadline, because network code would
// compare the deadline with the real clock.
type virtualContext struct {
	context.Context
	cancel context.CancelCauseFunc
	at     time.Duration
}

// Err implements context.Context.
func (c *virtualContext) Err() error {
	if errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

// virtualKey is the context key of the *virtualTime.
type virtualKey struct{}

func newVirtualTime(millis func() int64) *virtualTime {
	return &virtualTime{millis: millis, origin: millis(), yield: make(chan struct{}, 1)}
}

func (v *virtualTime) now() time.Duration {
	return time.Duration(v.millis()-v.origin) * time.Millisecond
}

func (v *virtualTime) start(ctx context.Context, group *sync.WaitGroup, timeout time.Duration, run func(context.Context)) error {
	c := &virtualContext{at: later(v.now(), timeout)}
	c.Context, c.cancel = context.WithCancelCause(context.WithValue(ctx, virtualKey{}, v))
	v.mu.Lock()
	v.timeouts = append(v.timeouts, c)
	v.mu.Unlock()
	group.Go(func() {
		defer v.end(c)
		run(c)
	})
	return v.await()
}

// end is the last action of a goroutine.
func (v *virtualTime) end(c *virtualContext) {
	c.cancel(nil)
	v.mu.Lock()
	v.timeouts = slices.DeleteFunc(v.timeouts, func(o *virtualContext) bool { return o == c })
	v.mu.Unlock()
	v.pause()
}

// pause lets the stage continue. It does not block, because the stage may have stopped waiting.
func (v *virtualTime) pause() {
	select {
	case v.yield <- struct{}{}:
	default:
	}
}

// await waits until the running goroutine pauses.
func (v *virtualTime) await() error {
	limit := time.NewTimer(blockedAfter)
	defer limit.Stop()
	select {
	case <-v.yield:
		return nil
	case <-limit.C:
		return errBlocked
	}
}

func (v *virtualTime) sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	v.mu.Lock()
	if v.stopped {
		v.mu.Unlock()
		return context.Canceled
	}
	s := sleeper{ctx, later(v.now(), d), make(chan struct{})}
	i := len(v.sleepers)
	for i > 0 && v.sleepers[i-1].until > s.until {
		i--
	}
	v.sleepers = slices.Insert(v.sleepers, i, s)
	v.mu.Unlock()
	v.pause()
	<-s.wake
	return ctx.Err()
}

func (v *virtualTime) resume() error {
	for {
		s, ok := v.takeDue()
		if !ok {
			return nil
		}
		close(s.wake)
		if err := v.await(); err != nil {
			return err
		}
	}
}

// takeDue ends the contexts that have timed out, and removes the first sleeper that can continue.
func (v *virtualTime) takeDue() (sleeper, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := v.now()
	for len(v.timeouts) > 0 && v.timeouts[0].at <= now {
		v.timeouts[0].cancel(context.DeadlineExceeded)
		v.timeouts = v.timeouts[1:]
	}
	for i, s := range v.sleepers {
		if v.stopped || s.until <= now || s.ctx.Err() != nil {
			v.sleepers = slices.Delete(v.sleepers, i, i+1)
			return s, true
		}
	}
	return sleeper{}, false
}

func (v *virtualTime) next() (at time.Duration, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.timeouts) > 0 {
		at, ok = v.timeouts[0].at, true
	}
	if len(v.sleepers) > 0 && (!ok || v.sleepers[0].until < at) {
		at, ok = v.sleepers[0].until, true
	}
	return at, ok
}

func (v *virtualTime) stop() {
	v.mu.Lock()
	v.stopped = true
	v.mu.Unlock()
	for v.resume() != nil { // Queue.Close reports a call that blocks; the other calls must still end.
	}
}
