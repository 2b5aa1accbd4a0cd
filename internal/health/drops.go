package health

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
)

// The time between two warnings about one reason of an operator doubles from the minimum to
// the maximum, so that a job which drops records all day keeps a readable log.
const (
	minDropWarnInterval = 10 * time.Second
	maxDropWarnInterval = 5 * time.Minute
)

// Drops counts the records of one operator that have one reason, in all its subtasks and attempts. If the reason has a
// message, the first record is logged at once. Later records are summarized, with the first of them as the example.
// Each reason has its own example and interval, so a frequent reason does not hide a rare one.
// A nil *Drops ignores all calls.
type Drops struct {
	monitor *Monitor
	dropsKey

	total atomic.Int64
	// announced counts the calls of ExpectUnknownType that no Add has used yet.
	announced atomic.Int64
	// described is true while the next warning has its example, and always if the reason has no message.
	described atomic.Bool

	mu            sync.Mutex
	record, cause string
	warnedTotal   int64
	warnedAt      time.Time
	interval      time.Duration
}

type dropsKey struct {
	operator string
	reason   Reason
}

// DropsOf returns the counter of the operator that ctx names. It returns nil if
// ctx has no monitor.
func DropsOf(ctx context.Context, reason Reason) *Drops {
	s := scopeOf(ctx)
	if s.monitor == nil {
		return nil
	}
	return s.monitor.dropsOf(dropsKey{s.operator, reason})
}

func (m *Monitor) dropsOf(key dropsKey) *Drops {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.dropsByKey[key]
	if d == nil {
		d = &Drops{monitor: m, dropsKey: key}
		d.described.Store(!d.warns())
		m.dropsByKey[key] = d
		m.drops = append(m.drops, d)
	}
	return d
}

func (d *Drops) warns() bool { return descriptions[d.reason].Message != "" }

// NeedsExample reports whether the next warning lacks an example. It lets the
// caller avoid formatting a description of every record.
func (d *Drops) NeedsExample() bool { return d != nil && !d.described.Load() }

// SetExample gives the next warning the identity of a record and the cause of
// its drop, unless the warning has an example already. Call it before Add.
// Secrets in URLs are removed from both.
func (d *Drops) SetExample(record, cause string) {
	if !d.NeedsExample() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.described.Swap(true) {
		d.record, d.cause = redact.Message(record), redact.Message(cause)
	}
}

// ExpectUnknownType gives the next record of Add the reason UnknownType. A connector needs it because all records that
// it counts as skipped arrive under one counter.
func (d *Drops) ExpectUnknownType() {
	if d != nil {
		d.announced.Add(1)
	}
}

// Add counts n records.
func (d *Drops) Add(n int64) {
	if d == nil || n <= 0 {
		return
	}
	if unknown := d.takeAnnounced(n); unknown > 0 {
		d.monitor.dropsOf(dropsKey{d.operator, UnknownType}).Add(unknown)
		n -= unknown
	}
	if n > 0 && d.total.Add(n) == n {
		d.warn(true)
	}
}

// takeAnnounced uses up at most n calls of ExpectUnknownType, and returns their number. A subtask may use the call of
// another, whose own record then counts as unexpected. The sum is the same, and an alert never sees it too high.
func (d *Drops) takeAnnounced(n int64) int64 {
	for {
		announced := d.announced.Load()
		taken := min(announced, n)
		if taken == 0 || d.announced.CompareAndSwap(announced, announced-taken) {
			return taken
		}
	}
}

// warn logs the records that no warning has covered, if there are any and the
// interval has passed or force is set.
func (d *Drops) warn(force bool) {
	if !d.warns() {
		return
	}
	now := time.Now()
	d.mu.Lock()
	total := d.total.Load()
	if total == d.warnedTotal || !force && now.Sub(d.warnedAt) < d.interval {
		d.mu.Unlock()
		return
	}
	attrs := append(operatorAttr(d.operator), "records", total-d.warnedTotal, "total", total)
	if d.described.Swap(false) {
		attrs = append(attrs, "first", d.record, "cause", d.cause)
	}
	d.warnedTotal, d.warnedAt = total, now
	d.interval = min(max(2*d.interval, minDropWarnInterval), maxDropWarnInterval)
	d.mu.Unlock()

	reason := d.reason.Describe()
	if reason.Total == SkippedTotal && d.reason != Skipped { // These reasons share their message with Skipped.
		attrs = append(attrs, "reason", reason.Name)
	}
	d.monitor.log.Warn(reason.Message, attrs...)
}

// Counts returns the counts of each operator that has any.
func (m *Monitor) Counts() map[string]Counts {
	all := map[string]Counts{}
	for _, d := range m.allDrops() {
		if n := d.total.Load(); n > 0 {
			counts := all[d.operator]
			counts[d.reason] = n
			all[d.operator] = counts
		}
	}
	return all
}

// Total returns the sum of Counts over all operators.
func (m *Monitor) Total() (total Counts) {
	for _, d := range m.allDrops() {
		total[d.reason] += d.total.Load()
	}
	return total
}

// CountsOf returns Monitor.Counts for the monitor of ctx, or nil if ctx has none.
func CountsOf(ctx context.Context) map[string]Counts {
	if m := scopeOf(ctx).monitor; m != nil {
		return m.Counts()
	}
	return nil
}

func (m *Monitor) allDrops() []*Drops {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.drops)
}
