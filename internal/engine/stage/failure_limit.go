package stage

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
)

// DefaultMaxPerHour is the limit of a node that diverts and does not set its own.
const DefaultMaxPerHour = 1000

// Limit counts the bad records of one operator during the last hour, in all subtasks of one process
// and attempt. Any goroutine may use it. A nil *Limit allows any number.
type Limit struct {
	operator string
	max      int64
	now      func() int64

	mu sync.Mutex
	// minutes holds the counts of the last hour, oldest first, and total is their sum.
	minutes []minuteCount
	total   int64
	// exceeded is true once Add has failed.
	exceeded atomic.Bool
}

type minuteCount struct{ minute, records int64 }

// NewLimit returns the limit of a node, or nil if it has none. now is the wall clock in milliseconds.
func NewLimit(n *graph.Node, now func() int64) *Limit {
	l := &Limit{operator: n.ID, max: n.Failures.MaxPerHour, now: now}
	if l.max == 0 && n.Failures.Diverts() {
		l.max = DefaultMaxPerHour
	}
	if l.max <= 0 {
		return nil
	}
	return l
}

// Add counts n records. Above the limit it returns an error that matches connector.ErrFatal, because
// each restart would otherwise get past more records.
func (l *Limit) Add(n int64) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	minute := l.expire()
	if len(l.minutes) == 0 || l.minutes[len(l.minutes)-1].minute < minute {
		l.minutes = append(l.minutes, minuteCount{minute: minute})
	}
	l.minutes[len(l.minutes)-1].records += n
	l.total += n
	if l.total <= l.max {
		return nil
	}
	l.exceeded.Store(true)
	return l.failure()
}

// Check returns the error of Add if Add has ever failed, or would fail for n records.
func (l *Limit) Check(n int64) error {
	if l == nil {
		return nil
	}
	// This check follows each call of a connector, so it avoids the lock that all subtasks share.
	if n == 0 && !l.exceeded.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire()
	if l.exceeded.Load() || l.total+n > l.max {
		return l.failure()
	}
	return nil
}

// expire drops the counts that are older than an hour, and returns the current minute.
func (l *Limit) expire() int64 {
	minute := l.now() / 60_000
	for len(l.minutes) > 0 && l.minutes[0].minute <= minute-60 {
		l.total -= l.minutes[0].records
		l.minutes = l.minutes[1:]
	}
	return minute
}

func (l *Limit) failure() error {
	return connector.Fatal(fmt.Errorf("more than %d bad records within an hour: correct the job or its input, or raise bad-records.%s.max-per-hour",
		l.max, l.operator))
}
