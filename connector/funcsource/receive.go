package funcsource

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// Emit passes records to the job, together with the function that acknowledges them all. It does not wait for their
// checkpoint, but returns only when the job wants more: it waits while up to 100 ms of work is unread, while
// acknowledgments lag, at the limit of [MaxPending], and during a stop. It fails only when the attempt has ended. The
// function of [Receive] must then return, and should first hand back these messages and any others that it holds.
// Emit is safe for concurrent use, and does not keep the slice.
//
// The caller may hold what an acknowledgment needs, such as a connection. Emit therefore stops waiting and returns nil
// while acknowledgments make no progress, also during a stop; it does so 128 times, that number doubles each
// second, and [MaxPending] still applies. That begins after four
// times their usual duration, but at least 500 ms, or 5 s while Emit waits for the job to read. The caller must not
// hold what the job's functions or sinks need.
//
// The job calls ack on another goroutine, once a completed checkpoint holds the effect of the records; see
// [ConcurrentAcks]. ack must return when its context ends, which is after 30 s. ack may be nil, and there may be no
// records, as for a message that the job ignores.
//
// A failed call is repeated five times within about 3 s, or once after a timeout. The job then warns, goes on with the
// other acknowledgments, and repeats none of those for 30 s. Unless they are concurrent, it first tries the failed ones
// again before each of them, oldest first, until one fails. Each failed one gets a last try after the next success.
// The attempt fails if none has ever succeeded and none is waiting, or if at least three fail in a row and either no
// acknowledgment of their checkpoint succeeds or 30 s pass. An error that matches [connector.ErrFatal] ends the job.
type Emit[T any] func(ack func(context.Context) error, records ...T) error

// Receive returns a source that reads a queue with the function receive. The function connects to the queue and calls
// emit for each message or batch, until ctx ends. The job calls it once per attempt, in one subtask, also on Flink.
//
// The queue must deliver each message again that was not acknowledged when an earlier call returned or its process
// died. A job with event time needs [RedeliveryDelay], and a queue that gives up on messages needs [MaxDeliveries].
//
// A stop first processes the records that emit has accepted. It gives up on them, with a warning, if none is read for
// 5 s, or as soon as their pace shows that they need more than a minute or half the checkpoint timeout. ctx ends only
// after the acknowledgments of the final snapshot, so they can use the function's connection.
// They have 10 s for that.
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
		end, err := q.add(q.open, ack, records...)
		if err != nil {
			return err
		}
		return q.awaitDemand(end)
	}
	form := &receiver{inbox: q.inbox, config: s.config, receive: func() error { return s.receive(q.open, emit) }}
	return newReader(q, form), nil
}

// endTimeout bounds the acknowledgments of a reader that is being closed. It is below the default stop timeout.
const endTimeout = 10 * time.Second

// receiver is the form of [Receive], and a jobcontext.Queue. It owns the goroutine of the user's function and those of
// the acknowledgments.
type receiver struct {
	*inbox
	receive func() error
	config  config

	// begin sets the following fields.
	function sync.WaitGroup
	acks     *acknowledger
	// acknowledged receives the result of acks.run.
	acknowledged chan error
}

// RedeliveryDelay implements jobcontext.Queue.
func (r *receiver) RedeliveryDelay() (time.Duration, bool) {
	return r.config.redeliveryDelay, r.config.hasRedeliveryDelay
}

func (r *receiver) begin() {
	if err := jobcontext.From(r.ctx.Context()).DeclareQueue(r); err != nil {
		r.fail(err)
		return
	}
	r.acks = &acknowledger{inbox: r.inbox, concurrent: max(r.config.concurrentAcks, 1), more: make(chan struct{}, 1)}
	r.acknowledged = make(chan error, 1)
	r.function.Go(func() {
		r.guard("the source's function", func() error {
			if err := r.receive(); err != nil {
				return err
			}
			return errors.New("it returned although the job is running: let it receive until its context ends")
		})
	})
	go func() { r.acknowledged <- r.acks.run() }()
}

// guard calls a function of the user, and fails the attempt if it fails, panics or ends its goroutine.
func (b *inbox) guard(what string, call func() error) (err error) {
	err = errors.New("it ended its goroutine (runtime.Goexit)")
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
		if err != nil {
			b.fail(fmt.Errorf("%s: %w", what, err))
		}
	}()
	return call()
}

func (r *receiver) acknowledge(safe []delivery) {
	if len(safe) > 0 {
		r.acks.add(safe)
	}
}

func (r *receiver) end() {
	r.StopReceiving()
	if r.acks != nil {
		close(r.acks.more)
		timeout := time.AfterFunc(endTimeout, r.finish)
		defer timeout.Stop()
		if err := <-r.acknowledged; err != nil {
			r.ctx.Logger().Warn("some records that a checkpoint holds were not acknowledged, so the queue will deliver them again", "error", err)
		}
	}
	r.finish()
	r.function.Wait()
	if n := r.leftByStop(); n > 0 {
		r.ctx.Logger().Warn("emit has returned during the stop because an acknowledgment made no progress, "+
			"so the queue will repeat the records that were received after that", "records", n)
	}
}
