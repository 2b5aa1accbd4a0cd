package ratelimit

import (
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

const (
	// burst is the longest pause for which a reader may catch up afterwards.
	burst = 100 * time.Millisecond
	// minWakeDelay bounds how often a reader is woken.
	minWakeDelay = time.Millisecond
)

// Rate is a [Limiter] that limits records per second. The rate is divided evenly among the readers
// that have records to emit. On a cluster, each reader instead has a fixed, equal part of the rate,
// and Set reaches only the readers in its own process. The methods may be called from any goroutine.
type Rate struct {
	mu        sync.Mutex
	perSecond float64
	shares    map[*share]struct{}
	busy      int // number of shares whose reader has records to emit
	err       error
}

// PerSecond returns a limit of n records per second across all readers. A limit of 0 blocks all
// records until [Rate.Set] raises it. If n is negative or NaN, the source fails when it creates a
// reader.
func PerSecond(n float64) *Rate {
	return &Rate{perSecond: n, shares: map[*share]struct{}{}, err: check(n)}
}

func check(n float64) error {
	if n >= 0 { // not NaN
		return nil
	}
	return fmt.Errorf("invalid rate limit of %v records per second; use a number that is not below 0", n)
}

// Set changes the limit and may be called while a job runs. It returns an error if perSecond is
// negative or NaN.
func (r *Rate) Set(perSecond float64) error {
	if err := check(perSecond); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.shares { // credit the tokens earned at the old rate
		s.refill(time.Now())
	}
	r.perSecond, r.err = perSecond, nil
	for s := range r.shares {
		s.wake()
	}
	return nil
}

// PerSecond returns the limit.
func (r *Rate) PerSecond() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.perSecond
}

// Join implements Limiter.
func (r *Rate) Join(ctx connector.ReaderContext) (Share, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return nil, r.err
	}
	s := &share{rate: r, wake: ctx.Wake, last: time.Now(), processes: 1}
	if jobcontext.From(ctx.Context()).SeparateProcesses {
		s.processes = ctx.Parallelism()
	}
	r.shares[s] = struct{}{}
	return s, nil
}

// share is the token bucket of one reader. The mutex of the Rate guards it.
type share struct {
	rate   *Rate
	wake   func()
	busy   bool
	last   time.Time // time of the last refill
	tokens float64   // negative if the reader emitted more than allowed
	timer  *time.Timer
	// processes is the number of processes that divide the rate, each with its own Rate.
	processes int
}

func (s *share) Allow(want int) int {
	s.rate.mu.Lock()
	defer s.rate.mu.Unlock()
	s.setBusy(true)
	s.refill(time.Now())
	// The epsilon keeps a rounding error from costing an extra wake-up.
	if n := min(float64(want), math.Floor(s.tokens+1e-6)); n >= 1 {
		return int(n)
	}
	if own := s.perSecond(); own > 0 {
		wait := min((1-s.tokens)/own, math.MaxInt32)
		s.arm(max(time.Duration(wait*float64(time.Second)), minWakeDelay))
	}
	return 0
}

func (s *share) Used(n int, more bool) {
	s.rate.mu.Lock()
	defer s.rate.mu.Unlock()
	s.tokens -= float64(n)
	s.setBusy(more)
}

// refill adds the tokens earned since the last refill.
func (s *share) refill(now time.Time) {
	if !s.busy {
		return
	}
	own := s.perSecond()
	most := max(1, own*burst.Seconds())
	if passed := now.Sub(s.last).Seconds(); passed > 0 {
		s.tokens += own * passed
	}
	if math.IsInf(own, 1) {
		s.tokens = math.MaxInt32 // keep the count finite for later arithmetic
	}
	s.tokens, s.last = min(s.tokens, most), now
}

// perSecond returns the rate of one busy share.
func (s *share) perSecond() float64 {
	return s.rate.perSecond / float64(max(1, s.rate.busy)*s.processes)
}

// setBusy records whether the reader has records to emit. This changes the rate of all shares, so
// they are refilled at the old rate first.
func (s *share) setBusy(busy bool) {
	if s.busy == busy {
		return
	}
	now := time.Now()
	for other := range s.rate.shares {
		other.refill(now)
	}
	s.busy = busy
	if busy {
		s.rate.busy++
	} else {
		s.rate.busy--
	}
}

func (s *share) arm(d time.Duration) {
	if s.timer == nil {
		s.timer = time.AfterFunc(d, s.wake)
		return
	}
	s.timer.Reset(d)
}

func (s *share) CheckpointComplete() {}

func (s *share) Close() {
	s.rate.mu.Lock()
	defer s.rate.mu.Unlock()
	s.setBusy(false)
	delete(s.rate.shares, s)
	if s.timer != nil {
		s.timer.Stop()
	}
}
