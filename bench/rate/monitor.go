package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// remindEvery is the minimum time between warnings about unreachable brokers.
	remindEvery = 10 * time.Second
	// brokerTimeout is how long a run waits while no broker answers.
	brokerTimeout = time.Minute
)

// monitor logs and counts the events that make a run's figures unreliable: the job's warnings and
// unreachable brokers.
type monitor struct {
	log      *slog.Logger
	warnings atomic.Int64

	mu sync.Mutex
	// since is the time of the first failed connection, or zero while brokers answer. lastWarning
	// is the time of the last warning about a connection.
	since, lastWarning time.Time
	abort              context.CancelCauseFunc
}

func newMonitor(w io.Writer) *monitor {
	t := new(monitor)
	t.log = slog.New(countingHandler{slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}), &t.warnings})
	return t
}

// withBrokerTimeout returns a context that is canceled when no broker has answered for
// brokerTimeout.
func (t *monitor) withBrokerTimeout(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, stop := context.WithCancelCause(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.abort = stop
	return ctx, stop
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (t *monitor) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) {
		return
	}
	t.unreachable(fmt.Sprintf("%s:%d", b.Host, b.Port), err, time.Now())
}

func (t *monitor) unreachable(broker string, err error, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.since.IsZero() {
		t.since = now
	}
	if now.Sub(t.lastWarning) >= remindEvery {
		t.lastWarning = now
		t.log.Warn("a broker is unreachable; waiting for it", "broker", broker, "error", err)
	}
	if now.Sub(t.since) >= brokerTimeout && t.abort != nil {
		t.abort(fmt.Errorf("no broker has answered for %v; the last one tried, %s: %w", brokerTimeout, broker, err))
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (t *monitor) OnBrokerE2E(_ kgo.BrokerMetadata, _ int16, e kgo.BrokerE2E) {
	if e.Err() == nil {
		t.answered()
	}
}

func (t *monitor) answered() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since = time.Time{}
}

// countingHandler counts the log records that it passes to its handler.
type countingHandler struct {
	slog.Handler
	n *atomic.Int64
}

func (c countingHandler) Handle(ctx context.Context, r slog.Record) error {
	c.n.Add(1)
	return c.Handler.Handle(ctx, r)
}

func (c countingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return countingHandler{c.Handler.WithAttrs(attrs), c.n}
}

func (c countingHandler) WithGroup(name string) slog.Handler {
	return countingHandler{c.Handler.WithGroup(name), c.n}
}

// warningNote returns the note that accompanies the figures of a run with n warnings, or "" if n is
// 0.
func warningNote(n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%d warnings on standard error: the run was disturbed, so the figures are unreliable", n)
}
