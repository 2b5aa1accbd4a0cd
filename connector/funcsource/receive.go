package funcsource

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/retry"
)

// Emit passes records to the job, together with the function that acknowledges them all. It returns without waiting
// for a checkpoint, but waits while the job is full; see [MaxPending]. It fails only when the attempt has ended, and
// the function of [Receive] must then return. Emit is safe for concurrent use, and does not keep the slice.
//
// The job calls ack on another goroutine, once a completed checkpoint holds the effect of the records; see
// [ConcurrentAcks]. ack must return when its context ends, which is after 30 s. A failed call is repeated five times
// within about 3 s, unless its error matches [connector.ErrFatal], and then fails the attempt. ack may be nil, and
// there may be no records, as for a message that the job ignores.
type Emit[T any] func(ack func(context.Context) error, records ...T) error

// Receive returns a source that reads a queue with the function receive. The function connects to the queue and calls
// emit for each message or batch, until ctx ends. The job calls it once per attempt, in one subtask, also on Flink.
//
// The queue must deliver each message again that was not acknowledged when an earlier call returned or its process
// died. When the job stops, ctx ends only after the acknowledgments of the final snapshot, so they can use the
// function's connection. They have 10 s for that.
//
// If receive returns before ctx has ended, even without an error, the attempt fails and the job restarts according
// to its restart strategy. An error that matches [connector.ErrFatal] ends the job. To set undecodable messages
// aside, emit them as they are and decode them with stream.TryMap.
func Receive[T any](receive func(ctx context.Context, emit Emit[T]) error, opts ...Option) connector.Source[T, Split, Split] {
	c := newConfig(opts)
	c.require(receive != nil, "the function of funcsource.Receive is nil")
	return &receiveSource[T]{source{c}, receive}
}

type receiveSource[T any] struct {
	source
	receive func(context.Context, Emit[T]) error
}

func (s *receiveSource[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	if err := s.check(ctx.Context(), ctx.Config()); err != nil {
		return nil, err
	}
	q := &queue[T]{inbox: newInbox(ctx, s.config.maxPending)}
	emit := func(ack func(context.Context) error, records ...T) error {
		_, err := q.add(q.open, ack, records...)
		return err
	}
	form := &receiver{inbox: q.inbox, concurrentAcks: max(s.config.concurrentAcks, 1), receive: func() error { return s.receive(q.open, emit) }}
	return newReader(q, form), nil
}

const (
	ackTimeout = 30 * time.Second
	ackTries   = 6
	// endTimeout bounds the acknowledgments of a reader that is being closed. It is below the default stop timeout.
	endTimeout = 10 * time.Second
)

// receiver is the form of [Receive]. It owns the goroutine of the user's function and those of the acknowledgments.
type receiver struct {
	inbox          *inbox
	receive        func() error
	concurrentAcks int

	// begin sets the following fields.
	receiving sync.WaitGroup
	// more has capacity 1 and signals that safe is not empty. The reader closes it at its end.
	more chan struct{}
	// acknowledged receives the result of acknowledgeAll.
	acknowledged chan error

	mu   sync.Mutex
	safe []delivery
}

func (r *receiver) begin() {
	r.more, r.acknowledged = make(chan struct{}, 1), make(chan error, 1)
	r.receiving.Go(func() {
		r.guard("the source's function", func() error {
			if err := r.receive(); err != nil {
				return err
			}
			return errors.New("it returned although the job is running: let it receive until its context ends")
		})
	})
	go func() { r.acknowledged <- r.acknowledgeAll() }()
}

// guard calls a function of the user, and fails the attempt if it fails, panics or ends its goroutine.
func (r *receiver) guard(what string, call func() error) (err error) {
	err = errors.New("it ended its goroutine (runtime.Goexit)")
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
		if err != nil {
			r.inbox.fail(fmt.Errorf("%s: %w", what, err))
		}
	}()
	return call()
}

func (r *receiver) acknowledge(safe []delivery) {
	if len(safe) == 0 {
		return
	}
	r.mu.Lock()
	r.safe = append(r.safe, safe...)
	r.mu.Unlock()
	select {
	case r.more <- struct{}{}:
	default:
	}
}

// acknowledgeAll calls the acknowledgments until more is closed or one of them has failed.
func (r *receiver) acknowledgeAll() error {
	calls, ctx := errgroup.WithContext(r.inbox.open)
	calls.SetLimit(r.concurrentAcks)
	for range r.more {
		r.mu.Lock()
		safe := r.safe
		r.safe = nil
		r.mu.Unlock()
		for i, d := range safe {
			safe[i] = delivery{}
			calls.Go(func() error {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				return r.guard("acknowledge records", func() error { return r.call(ctx, d) })
			})
		}
	}
	return calls.Wait()
}

// call acknowledges a delivery and releases it. It does not retry once the attempt has ended.
func (r *receiver) call(ctx context.Context, d delivery) error {
	tries := 0
	loop := retry.Loop{Operation: "acknowledging records", First: 100 * time.Millisecond, Limit: 2 * time.Second}
	err := loop.Do(r.inbox.ctx.Context(), func(*connector.Retry) (final bool, _ error) {
		if d.ack == nil {
			return true, nil
		}
		bounded, cancel := context.WithTimeout(ctx, ackTimeout)
		defer cancel()
		err := d.ack(bounded)
		tries++
		return tries == ackTries || errors.Is(err, connector.ErrFatal), err
	})
	if err == nil {
		r.inbox.release(d)
	}
	return err
}

func (r *receiver) end() {
	if r.more != nil {
		close(r.more)
		timeout := time.AfterFunc(endTimeout, func() { r.inbox.finish(errEnded) })
		defer timeout.Stop()
		if err := <-r.acknowledged; err != nil {
			r.inbox.ctx.Logger().Warn("some records that a checkpoint holds were not acknowledged, so the queue will deliver them again", "error", err)
		}
	}
	r.inbox.finish(errEnded)
	r.receiving.Wait()
}
