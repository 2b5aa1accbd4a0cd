package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
)

const (
	// RetryGrace is how long an operation fails before it counts as a problem.
	// A leader election or a reconnect takes less and needs no attention.
	RetryGrace = 2 * time.Second
	// retryWarnInterval is the time between two warnings about one problem.
	retryWarnInterval = 30 * time.Second
)

// Retry tracks one operation that is repeated until it succeeds. The operation
// is failing from a call of Failed until Succeeded is called or the context
// ends.
type Retry struct {
	ctx       context.Context
	scope     scope
	operation string
	// failing mirrors the membership in Monitor.failing, so that Succeeded
	// takes no lock in the common case.
	failing atomic.Bool
}

// failure describes the current series of failed tries of a Retry.
type failure struct {
	since, last    time.Time
	address, cause string
	count          int64
}

// NewRetry returns the tracker of an operation. The name is a gerund phrase
// such as "fetching from Kafka".
func NewRetry(ctx context.Context, operation string) *Retry {
	return &Retry{ctx: ctx, scope: scopeOf(ctx), operation: operation}
}

// Failed records a failed try. The address names the server and may be empty.
// Secrets in URLs are removed from the address and the cause, and so is the content of records.
func (r *Retry) Failed(address string, cause error) {
	m := r.scope.monitor
	if m == nil || r.ctx.Err() != nil {
		return
	}
	address = redact.URL(address)
	text := redact.Message(fmt.Sprint(Error(r.ctx, cause)))
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	f, ok := m.failing[r]
	if !ok {
		f.since = now
	}
	f.last, f.address, f.cause = now, address, text
	f.count++
	m.failing[r] = f
	m.failures[r.scope.operator]++
	r.failing.Store(true)
}

// Succeeded ends the series of failures, if there is one.
func (r *Retry) Succeeded() {
	if !r.failing.Load() {
		return
	}
	m := r.scope.monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.failing, r)
	r.failing.Store(false)
}

// Problem is an operation that has been failing for at least RetryGrace. The
// subtasks of an operator that fail at the same operation share one Problem.
type Problem struct {
	// Operator is empty for the job's own operations, such as checkpoint storage.
	Operator  string
	Operation string
	// Address and Cause are those of the last failed try.
	Address, Cause string
	Since          time.Time
	Failures       int64
}

type problemKey struct{ operator, operation string }

// Problems returns the current problems, sorted by operator and operation.
func (m *Monitor) Problems() []Problem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.problemsLocked(time.Now())
}

func (m *Monitor) problemsLocked(now time.Time) []Problem {
	merged := map[problemKey]failure{}
	for r, f := range m.failing {
		if r.ctx.Err() != nil {
			delete(m.failing, r)
			continue
		}
		if now.Sub(f.since) < RetryGrace {
			continue
		}
		key := problemKey{r.scope.operator, r.operation}
		if other, ok := merged[key]; ok {
			if other.last.After(f.last) {
				f, other = other, f
			}
			f.count += other.count
			if other.since.Before(f.since) {
				f.since = other.since
			}
		}
		merged[key] = f
	}
	var problems []Problem
	for key, f := range merged {
		problems = append(problems, Problem{key.operator, key.operation, f.address, f.cause, f.since, f.count})
	}
	slices.SortFunc(problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Operator, b.Operator), cmp.Compare(a.Operation, b.Operation))
	})
	return problems
}

// Failures returns the number of failed tries so far, by operator.
func (m *Monitor) Failures() map[string]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.failures)
}

// checkRetries warns about each problem, at first and then periodically, and
// logs the end of each problem that it has warned about.
func (m *Monitor) checkRetries() {
	now := time.Now()
	var due []Problem
	m.mu.Lock()
	ended := m.warned
	m.warned = map[problemKey]time.Time{}
	for _, p := range m.problemsLocked(now) {
		key := problemKey{p.Operator, p.Operation}
		last, ok := ended[key]
		delete(ended, key)
		if !ok || now.Sub(last) >= retryWarnInterval {
			due, last = append(due, p), now
		}
		m.warned[key] = last
	}
	m.mu.Unlock()

	for _, p := range due {
		attrs := append(operatorAttr(p.Operator), "operation", p.Operation)
		if p.Address != "" {
			attrs = append(attrs, "address", p.Address)
		}
		m.log.Warn("an operation keeps failing and is being retried", append(attrs,
			"for", now.Sub(p.Since).Round(time.Second), "failures", p.Failures, "cause", p.Cause)...)
	}
	for key := range ended {
		m.log.Info("an operation is no longer being retried", append(operatorAttr(key.operator), "operation", key.operation)...)
	}
}

func operatorAttr(operator string) []any {
	if operator == "" {
		return nil
	}
	return []any{"operator", operator}
}
