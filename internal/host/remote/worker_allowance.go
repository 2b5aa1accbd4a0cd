package remote

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	// refillInterval is at most a quarter of the horizon, so a window holds several refills.
	refillInterval = 50 * time.Millisecond
	// After steadyLoans, each loan is larger by the factor loanGrowth. The last window may be far too
	// small, as at the start, and the consumer must process all records ahead of the barrier anyway.
	steadyLoans = 30
	loanGrowth  = 1.15
)

// allowance is the producer's record of one channel.
type allowance struct {
	sent tally
	// until is the number of sent records at which the channel has no room.
	until, window, batch atomic.Int64
	rejoined, spare      atomic.Int64
	slow                 atomic.Bool

	// refiller.mu guards the remaining fields, and all changes of until.
	rate int64
	// delay is the time until rate applies, and fraction the part of a record that the last refill has left over.
	delay    time.Duration
	fraction float64
	// permitted is the number of records that were sent within a limit, as of the last grant.
	permitted int64
}

// apply replaces the channel's grant.
func (a *allowance) apply(g grant, horizon time.Duration) {
	a.window.Store(g.Window)
	a.rejoined.Store(g.Rejoined)
	a.spare.Store(g.Spare)
	a.slow.Store(g.Slow)
	a.batch.Store(g.Batch)
	a.rate = g.Rate
	a.permitted = max(a.permitted, min(a.until.Load(), a.sent.total.Load()))
	if g.Behind {
		a.delay = horizon
		a.until.Store(g.Consumed + g.Window)
		return
	}
	// The host may have held this grant back for 20 s. The consumer has taken the records of that time without a
	// further grant, so they are no debt.
	a.delay = 0
	a.until.Store(max(g.Consumed+g.Window, a.permitted))
}

// refill adds the room that the rate gives in the elapsed time. It reports whether a later call can add more.
func (a *allowance) refill(elapsed time.Duration) bool {
	if a.rate == 0 {
		return false
	}
	delayed := min(a.delay, elapsed)
	a.delay -= delayed
	var records float64
	records, a.fraction = math.Modf(a.fraction + float64(a.rate)*(elapsed-delayed).Minutes())
	missing := max(0, a.window.Load()-a.left())
	a.until.Add(min(int64(records), missing))
	return int64(records) < missing
}

// left returns the number of records that may still be sent. One step of a task can make it negative.
func (a *allowance) left() int64 { return a.until.Load() - a.sent.total.Load() }

// batchLimit lets batches grow in an overdraft, because a barrier waits for all their records anyway.
func (a *allowance) batchLimit() int64 { return max(a.batch.Load(), -a.left()/8) }

// refiller gives the channels of a producer room between their grants, at the granted rates.
//
// While the producer expects a barrier, it also lends them room. The host holds back all commands during that
// time, so a producer without a rate would never reach the barrier. A refiller is safe for concurrent use.
type refiller struct {
	channels []*allowance
	horizon  time.Duration
	// tables is true for one of the tableStages, whose channels get a whole window per loan unless they are slow.
	tables bool
	waker  *stage.Waker
	// needed is signaled when a channel may lack a part of its window, or a barrier is expected.
	needed chan struct{}

	mu sync.Mutex
	// expected is the newest announced barrier, and resolved the newest that has passed or was aborted.
	expected, resolved int64
	// loans counts the loans for the expected barrier, and scale is the factor of the last loan.
	loans int
	scale float64
}

// apply gives one of the channels a new grant.
func (r *refiller) apply(a *allowance, g grant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a.apply(g, r.horizon)
	notify(r.needed)
}

func (r *refiller) expect(id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expected, r.loans, r.scale = id, 0, 1
	notify(r.needed)
}

func (r *refiller) resolve(id int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resolved = max(r.resolved, id)
}

// run refills the channels until ctx ends. It has no timer while their windows are whole.
func (r *refiller) run(ctx context.Context) {
	onSignal(ctx, r.needed, 0, func() {
		for last := time.Now(); backoff.Sleep(ctx, refillInterval); {
			now := time.Now()
			if !r.refill(now.Sub(last)) {
				return
			}
			last = now
		}
	})
}

// refill runs once per refillInterval, for as long as it returns true.
func (r *refiller) refill(elapsed time.Duration) (again bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lends := r.expected > r.resolved
	if lends {
		r.loans++
		if r.loans > steadyLoans {
			r.scale *= loanGrowth
		}
	}
	for _, a := range r.channels {
		before := a.until.Load()
		partial := a.refill(elapsed)
		if lends {
			r.lend(a)
		}
		again = again || partial || lends
		// The records are counted after the new limit is stored, so a task that has seen the old limit is woken.
		if a.sent.total.Load() >= before && a.left() > 0 {
			r.waker.Wake()
		}
	}
	return again
}

// lend lets a channel send one window per horizon, whatever its debt.
func (r *refiller) lend(a *allowance) {
	windows := float64(refillInterval) / float64(r.horizon)
	if r.tables && !a.slow.Load() {
		windows = 1
	}
	loan := 1 + int64(min(float64(a.window.Load())*windows*r.scale, fastBudget))
	a.until.Store(max(a.until.Load(), a.sent.total.Load()+loan))
}
