package health

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Monitor holds the retries and the dropped records of one job, over all its
// attempts.
type Monitor struct {
	log *slog.Logger
	// hidesContent is true if messages must not show keys and other values from records.
	hidesContent bool

	mu      sync.Mutex
	failing map[*Retry]failure
	// warned holds the time of the last warning about each open problem.
	warned map[problemKey]time.Time
	// failures counts the failed tries by operator.
	failures map[string]int64
	// drops has the values of dropsByKey in the order of their creation, which is that of their warnings.
	drops      []*Drops
	dropsByKey map[dropsKey]*Drops
	restore    restoreStep
	// once holds the operator and the key of each call of FirstTime. A source may ask for each record that it skips, so
	// it is a sync.Map. The interface keeps that type out of reach of other packages; see concurrent.Map.
	once interface {
		LoadOrStore(key, value any) (actual any, loaded bool)
	}
}

// NewMonitor returns a monitor that writes its warnings to log.
func NewMonitor(log *slog.Logger) *Monitor {
	return &Monitor{
		log: log, failing: map[*Retry]failure{}, warned: map[problemKey]time.Time{}, failures: map[string]int64{},
		dropsByKey: map[dropsKey]*Drops{}, once: new(sync.Map),
	}
}

// Check logs the warnings that are due.
func (m *Monitor) Check() {
	m.checkRetries()
	m.checkRestore()
	for _, d := range m.allDrops() {
		d.warn(false)
	}
}

// Flush logs the dropped records that no warning has covered yet.
func (m *Monitor) Flush() {
	for _, d := range m.allDrops() {
		d.warn(true)
	}
}

// scope is the context value: the monitor, and the operator that reports.
type scope struct {
	monitor  *Monitor
	operator string
}

type scopeKey struct{}

func scopeOf(ctx context.Context) scope {
	s, _ := ctx.Value(scopeKey{}).(scope)
	return s
}

// NewContext returns a context whose reports go to m and name no operator.
func NewContext(ctx context.Context, m *Monitor) context.Context {
	return context.WithValue(ctx, scopeKey{}, scope{monitor: m})
}

// WithOperator returns a context whose reports name the operator.
func WithOperator(ctx context.Context, operator string) context.Context {
	return context.WithValue(ctx, scopeKey{}, scope{scopeOf(ctx).monitor, operator})
}

// WarnOnce logs a warning unless any subtask or attempt of the operator has logged the same message.
func WarnOnce(ctx context.Context, message string) {
	if s := scopeOf(ctx); s.monitor != nil && FirstTime(ctx, message) {
		s.monitor.log.Warn(message, "operator", s.operator)
	}
}

// FirstTime reports whether no subtask or attempt of the operator has passed this key before. It lets the
// caller log a warning with attributes once. Without a monitor it always returns true.
func FirstTime(ctx context.Context, key string) bool {
	s := scopeOf(ctx)
	if s.monitor == nil {
		return true
	}
	_, seen := s.monitor.once.LoadOrStore([2]string{s.operator, key}, true)
	return !seen
}
