package testhost

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

// signal wakes one goroutine, and remembers one call of raise.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns false if ctx has ended.
func (s signal) wait(ctx context.Context) bool {
	select {
	case <-s:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// line runs functions in order on one goroutine, each after a random delay. Any goroutine may post.
type line struct {
	maxDelay time.Duration
	wake     signal

	mu     sync.Mutex
	random *rand.Rand
	queue  []delayed
}

type delayed struct {
	due  time.Time
	call func()
}

func newLine(maxDelay time.Duration, seed uint64) *line {
	return &line{maxDelay: maxDelay, wake: newSignal(), random: rand.New(rand.NewPCG(seed, 0))}
}

func (l *line) post(call func()) {
	l.mu.Lock()
	d := delayed{call: call}
	if l.maxDelay > 0 {
		d.due = time.Now().Add(time.Duration(l.random.Int64N(int64(l.maxDelay))))
	}
	l.queue = append(l.queue, d)
	l.mu.Unlock()
	l.wake.raise()
}

// run drops the remaining functions when ctx ends.
func (l *line) run(ctx context.Context) {
	for l.wake.wait(ctx) {
		l.mu.Lock()
		queue := l.queue
		l.queue = nil
		l.mu.Unlock()
		for _, d := range queue {
			if wait := time.Until(d.due); wait > 0 {
				backoff.Sleep(ctx, wait)
			}
			if ctx.Err() != nil {
				return
			}
			d.call()
		}
	}
}
