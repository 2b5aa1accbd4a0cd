package funcsource

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
)

const (
	ackTimeout = 30 * time.Second
	ackTries   = 6
	// retryPause is how long after a failed acknowledgment the others get only one try. Retries keep the order, so
	// they delay all later acknowledgments.
	retryPause = 30 * time.Second
	// outageFailures is the least number of failures in a row that are taken for an outage of a queue that has worked.
	outageFailures = 3
	// outageTime is how long they may go on before the remaining deliveries of a checkpoint are not tried any more.
	outageTime = 30 * time.Second
	// warnInterval is the least time between two warnings about failed acknowledgments.
	warnInterval = 10 * time.Second
)

// acknowledger calls the acknowledgments of a receiver. Their errors do not tell an expired receipt from an outage,
// but the results of the neighbors do: the attempt fails only if those fail too.
type acknowledger struct {
	inbox      *inbox
	concurrent int
	// more has capacity 1 and signals that safe is not empty. The receiver closes it at its end.
	more chan struct{}

	mu   sync.Mutex
	safe []delivery
	// worked is true after the first success.
	worked bool
	// failed holds the deliveries that have failed since the last success, the first of them at failingSince.
	failed       []delivery
	failingSince time.Time
	// retriesFrom is the end of the retryPause.
	retriesFrom time.Time
	failures    int64
	warnedAt    time.Time
}

// A round is the deliveries that have become safe together. The acknowledger's mutex guards it.
type round struct {
	remaining int
	worked    bool
}

func (a *acknowledger) add(safe []delivery) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before := len(a.safe)
	for _, d := range safe {
		if d.ack == nil {
			a.inbox.release(d)
		} else {
			a.safe = append(a.safe, d)
		}
	}
	a.inbox.noteAcksDue(len(a.safe) - before)
	select {
	case a.more <- struct{}{}:
	default:
	}
}

// run calls the acknowledgments until more is closed. It calls none after one has failed the attempt.
func (a *acknowledger) run() error {
	calls, ctx := errgroup.WithContext(a.inbox.open)
	calls.SetLimit(a.concurrent)
	for range a.more {
		a.mu.Lock()
		safe := a.safe
		a.safe = nil
		a.mu.Unlock()
		r := &round{remaining: len(safe)}
		for i, d := range safe {
			safe[i] = delivery{}
			calls.Go(func() error {
				defer a.inbox.noteAckEnded()
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				return a.inbox.guard("acknowledge records", func() error { return a.acknowledge(ctx, d, r) })
			})
		}
	}
	return calls.Wait()
}

// acknowledge acknowledges a delivery and releases it. Its error fails the attempt.
func (a *acknowledger) acknowledge(ctx context.Context, d delivery, r *round) error {
	err := a.callWithRetries(ctx, d)
	if err != nil && (ctx.Err() != nil || errors.Is(err, connector.ErrFatal)) {
		return err
	}
	others := a.inbox.release(d)
	if err != nil {
		return a.noteFailure(d, r, others, err)
	}
	// A short outage may have ended, and some queues repeat a message only after a restart.
	for _, failed := range a.noteSuccess(r) {
		if err := a.call(ctx, failed); errors.Is(err, connector.ErrFatal) {
			return err
		}
	}
	return nil
}

// callWithRetries does not retry once the attempt has ended.
func (a *acknowledger) callWithRetries(ctx context.Context, d delivery) error {
	tries, began := 0, time.Now()
	a.mu.Lock()
	once := began.Before(a.retriesFrom)
	a.mu.Unlock()
	loop := retry.Loop{Operation: "acknowledging records", First: 100 * time.Millisecond, Limit: 2 * time.Second}
	return loop.Do(a.inbox.ctx.Context(), func(*connector.Retry) (final bool, _ error) {
		if err := a.retryFailed(ctx); errors.Is(err, connector.ErrFatal) {
			return true, err
		}
		err := a.call(ctx, d)
		tries++
		return once || tries == ackTries || time.Since(began) > ackTimeout+loop.Limit || errors.Is(err, connector.ErrFatal), err
	})
}

// retryFailed tries the failed deliveries again, oldest first, so that a stored offset does not go back after an outage.
// It stops at the first error, because 1,000 deliveries would otherwise make 500,000 calls during the outage.
// Concurrent acknowledgments have no order to keep.
func (a *acknowledger) retryFailed(ctx context.Context) error {
	if a.concurrent > 1 {
		return nil
	}
	a.mu.Lock()
	failed := a.failed
	a.mu.Unlock()
	for _, d := range failed {
		if err := a.call(ctx, d); err != nil {
			return err
		}
		a.noteRecovery()
	}
	return nil
}

// noteRecovery notes the success of the oldest failed delivery.
func (a *acknowledger) noteRecovery() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failed = a.failed[1:]
	a.worked = true
	a.failingSince = time.Now()
}

func (a *acknowledger) call(ctx context.Context, d delivery) error {
	bounded, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	began := time.Now()
	err := d.ack(bounded)
	if err == nil {
		a.inbox.measureAck(began, a.concurrent)
	}
	return err
}

// noteSuccess returns the deliveries that have failed since the previous success.
func (a *acknowledger) noteSuccess(r *round) (failed []delivery) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r.remaining--
	r.worked, a.worked = true, true
	failed, a.failed = a.failed, nil
	return failed
}

// noteFailure returns err if all acknowledgments are failing. others is the number of deliveries that still wait.
func (a *acknowledger) noteFailure(d delivery, r *round, others int, err error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	if len(a.failed) == 0 {
		a.failingSince = now
	}
	if now.After(a.retriesFrom) {
		a.retriesFrom = now.Add(retryPause)
	}
	r.remaining--
	a.failed, a.failures = append(a.failed, d), a.failures+1
	triedEnough := r.remaining == 0 && !r.worked || now.Sub(a.failingSince) >= outageTime
	if triedEnough && len(a.failed) >= outageFailures || !a.worked && others == 0 {
		return err
	}
	if now.Sub(a.warnedAt) >= warnInterval {
		a.warnedAt = now
		a.inbox.ctx.Logger().Warn("an acknowledgment has failed, so the queue may repeat records that already count; "+
			"drop them with stream.Dedupe, and raise the queue's timeout if its receipts expire", "failures", a.failures, "error", err)
	}
	return nil
}
