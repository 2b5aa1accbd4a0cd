package liveread

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/state/memory"
)

// The bounds on the updates that subscribers are handling. docs/reference/tables.md states them too.
const (
	// loanShare is the inverse of their share of the process's memory. It is half of what the default budget leaves.
	loanShare = 8
	// smallUpdate is the size up to which an update is not counted, so that slow subscribers never delay it.
	smallUpdate = 64 << 10
	// loanWarning is how long an update waits before the job logs that.
	loanWarning = 10 * time.Second
	// overdraftPause lies between two loans beyond the limit, so that the free memory shows the first before the second.
	overdraftPause = time.Second
)

// loans counts the memory of the updates that subscribers are handling. It is apart from the grants of reads, because
// a subscriber can keep its update for any time, and can read meanwhile. It is safe for concurrent use.
type loans struct {
	// limit returns 0 if the memory is unlimited.
	limit func() int64
	// free is memory.Free.
	free     func() (bytes int64, known bool)
	lent     atomic.Int64
	returned signal
	// overdrawn is the time of the last loan beyond the limit, or nil.
	overdrawn atomic.Pointer[time.Time]
}

func loanLimit() int64 { return memory.Limit() / loanShare }

// tryLend succeeds unless the limit is reached already, so that an update of any size can pass.
func (l *loans) tryLend(bytes int64) bool {
	for limit := l.limit(); ; {
		lent := l.lent.Load()
		if limit > 0 && lent >= limit {
			return false
		}
		if l.lent.CompareAndSwap(lent, lent+bytes) {
			return true
		}
	}
}

// tryOverdraft lends beyond the limit, if twice the limit then remains free.
func (l *loans) tryOverdraft(bytes int64) bool {
	last := l.overdrawn.Load()
	if last != nil && time.Since(*last) < overdraftPause {
		return false
	}
	free, known := l.free()
	if known && free-bytes < 2*l.limit() || !l.overdrawn.CompareAndSwap(last, new(time.Now())) {
		return false
	}
	l.lent.Add(bytes)
	return true
}

// lend waits until tryLend succeeds. If that takes long, it calls warn and also accepts an overdraft, because the
// holders may be waiting for this subscriber, as when one Watch runs within another.
func (l *loans) lend(ctx context.Context, bytes int64, warn func(message string)) error {
	late := time.After(loanWarning)
	for {
		returned := l.returned.next()
		if l.tryLend(bytes) {
			return nil
		}
		select {
		case <-returned:
		case <-late:
			warn(fmt.Sprintf("a subscriber waits for a large update, because slow subscribers hold the %s that all updates may take; "+
				"give the work in each loop over Watch a deadline, watch smaller ranges, or give the process more memory", humanize.BinarySize(l.limit())))
			if l.tryOverdraft(bytes) {
				return nil
			}
			late = time.After(overdraftPause)
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s of memory that slow subscribers hold: %w", humanize.BinarySize(bytes), context.Cause(ctx))
		}
	}
}

// change corrects a loan, or ends it.
func (l *loans) change(bytes int64) {
	l.lent.Add(bytes)
	if bytes < 0 {
		l.returned.raise()
	}
}
