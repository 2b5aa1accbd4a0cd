// Package backoff provides the waits between the attempts of a retry or polling loop.
package backoff

import (
	"context"
	"time"
)

// Exponential is a delay that doubles after each wait. It is not safe for concurrent use.
type Exponential struct {
	next, limit time.Duration
}

// New returns a delay that starts at initial and grows up to limit.
func New(initial, limit time.Duration) *Exponential {
	return &Exponential{next: initial, limit: limit}
}

// Wait sleeps for the current delay and then doubles the delay. It returns false if ctx
// ends first.
func (e *Exponential) Wait(ctx context.Context) bool {
	d := e.next
	e.next = min(2*d, e.limit)
	return Sleep(ctx, d)
}

// AtLimit reports whether the delay has stopped growing.
func (e *Exponential) AtLimit() bool { return e.next >= e.limit }

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
