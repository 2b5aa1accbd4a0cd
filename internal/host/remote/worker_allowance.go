package remote

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/stage"
)

const (
	loanInterval = 50 * time.Millisecond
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
}

func (a *allowance) apply(g grant) {
	a.window.Store(g.Window)
	a.rejoined.Store(g.Rejoined)
	a.spare.Store(g.Spare)
	a.slow.Store(g.Slow)
	a.batch.Store(g.Batch)
	a.until.Store(g.Consumed + g.Window)
}

// left returns the number of records that may still be sent. One step of a task can make it negative.
func (a *allowance) left() int64 { return a.until.Load() - a.sent.total.Load() }

// batchLimit lets batches grow in an overdraft, because a barrier waits for all their records anyway.
func (a *allowance) batchLimit() int64 { return max(a.batch.Load(), -a.left()/8) }

// lender keeps a producer going while it expects a barrier. The host holds back all commands during that
// time, so a producer that waited for a grant would never reach the barrier. It is safe for concurrent use.
type lender struct {
	channels []*allowance
	// tables is true for one of the tableStages, whose channels get a whole window per loan unless they are slow.
	tables bool
	waker  *stage.Waker
	began  chan struct{}

	mu sync.Mutex
	// expected is the newest announced barrier, and resolved the newest that has passed or was aborted.
	expected, resolved int64
	// loans counts the loans for the expected barrier, and scale is the factor of the last loan.
	loans int
	scale float64
}

func (l *lender) expect(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expected, l.loans, l.scale = id, 0, 1
	notify(l.began)
}

func (l *lender) resolve(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resolved = max(l.resolved, id)
}

// run lends each channel one window per horizon, which is its consumer's last rate, until ctx ends.
func (l *lender) run(ctx context.Context, horizon time.Duration) {
	onSignal(ctx, l.began, 0, func() {
		for backoff.Sleep(ctx, loanInterval) && l.lend(float64(loanInterval)/float64(horizon)) {
			l.waker.Wake()
		}
	})
}

// lend gives each channel room for a part of its window. It returns false if no loan is needed.
func (l *lender) lend(part float64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expected <= l.resolved || len(l.channels) == 0 {
		return false
	}
	l.loans++
	if l.loans > steadyLoans {
		l.scale *= loanGrowth
	}
	for _, a := range l.channels {
		windows := part
		if l.tables && !a.slow.Load() {
			windows = 1
		}
		loan := 1 + int64(min(float64(a.window.Load())*windows*l.scale, fastBudget))
		// The swap fails if a grant has arrived meanwhile. A loan must never lower a grant.
		until := a.until.Load()
		a.until.CompareAndSwap(until, max(until, a.sent.total.Load()+loan))
	}
	return true
}
