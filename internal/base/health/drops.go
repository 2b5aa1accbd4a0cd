package health

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
)

// DropKind is the reason for which records are dropped.
type DropKind string

const (
	// Late records arrived after all their windows had closed.
	Late DropKind = "late"
	// Skipped records were left out by a connector, as its options allow.
	Skipped DropKind = "skipped"
	// Reopening records are not dropped, but reach a window whose earlier records were.
	Reopening DropKind = "reopening"
	// AfterMarker records are not dropped, but written to a folder that readers may have taken for complete.
	AfterMarker DropKind = "after-marker"
)

// The time between two warnings about one operator doubles from the minimum to
// the maximum, so that a job which drops records all day keeps a readable log.
const (
	minDropWarnInterval = 10 * time.Second
	maxDropWarnInterval = 5 * time.Minute
)

// Drops counts the records of one kind that one operator drops, in all its
// subtasks. The first record is logged at once. Later records are summarized,
// with the first of them as the example. A nil *Drops ignores all calls.
type Drops struct {
	monitor  *Monitor
	operator string
	kind     DropKind

	total atomic.Int64
	// unexpected is the part of total that the warnings cover. announced counts the calls of Expect that no Add has
	// used yet.
	unexpected, announced atomic.Int64
	// described is true while the next warning has its example.
	described atomic.Bool

	mu            sync.Mutex
	record, cause string
	warnedTotal   int64
	warnedAt      time.Time
	interval      time.Duration
}

// DropsOf returns the counter of the operator that ctx names. It returns nil if
// ctx has no monitor.
func DropsOf(ctx context.Context, kind DropKind) *Drops {
	s := scopeOf(ctx)
	m := s.monitor
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.drops {
		if d.operator == s.operator && d.kind == kind {
			return d
		}
	}
	d := &Drops{monitor: m, operator: s.operator, kind: kind}
	m.drops = append(m.drops, d)
	return d
}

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

// Expect announces a record that the program drops on purpose. Call it before Add. The record counts toward the total,
// but causes no warning.
func (d *Drops) Expect() {
	if d != nil {
		d.announced.Add(1)
	}
}

// Add counts n dropped records.
func (d *Drops) Add(n int64) {
	if d == nil || n <= 0 {
		return
	}
	d.total.Add(n)
	n -= d.takeAnnounced(n)
	if n > 0 && d.unexpected.Add(n) == n {
		d.warn(true)
	}
}

// takeAnnounced uses up at most n calls of Expect, and returns their number. A subtask may use the call of another,
// whose own record then counts as unexpected. The sum is the same, and an alert never sees it too high.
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
	now := time.Now()
	d.mu.Lock()
	total := d.unexpected.Load()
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

	switch d.kind {
	case Late:
		d.monitor.log.Warn("late records were dropped", attrs...)
	case Reopening:
		d.monitor.log.Warn("records reopened closed windows, whose new results can lack the earlier records", attrs...)
	case AfterMarker:
		d.monitor.log.Warn("records were written to folders that are already marked with _SUCCESS", attrs...)
	case Skipped:
		d.monitor.log.Warn("records were skipped", attrs...)
	}
}

// Dropped returns the number of records of a kind that all operators have dropped.
func (m *Monitor) Dropped(kind DropKind) int64 {
	var total int64
	for _, d := range m.allDrops() {
		if d.kind == kind {
			total += d.total.Load()
		}
	}
	return total
}

// DroppedByOperator divides the result of Dropped by operator.
func (m *Monitor) DroppedByOperator(kind DropKind) map[string]int64 {
	return m.byOperator(kind, func(d *Drops) int64 { return d.total.Load() })
}

// UnexpectedByOperator is DroppedByOperator without the records of Drops.Expect.
func (m *Monitor) UnexpectedByOperator(kind DropKind) map[string]int64 {
	return m.byOperator(kind, func(d *Drops) int64 { return d.unexpected.Load() })
}

func (m *Monitor) byOperator(kind DropKind, count func(*Drops) int64) map[string]int64 {
	totals := map[string]int64{}
	for _, d := range m.allDrops() {
		if d.kind == kind {
			totals[d.operator] = count(d)
		}
	}
	return totals
}

func (m *Monitor) allDrops() []*Drops {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.drops)
}
