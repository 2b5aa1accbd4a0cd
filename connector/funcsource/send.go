package funcsource

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/state"
)

// Source is a source to which the job's own process sends records. It implements [connector.Source].
//
// A Source remains valid across restarts and runs, but only one running job can read it, under one id. Flink
// refuses the job, because the senders would be in another process.
type Source[T any] struct {
	source
	door door
}

// New returns a source whose records are those of [Source.Send].
func New[T any](opts ...Option) *Source[T] {
	c := newConfig(opts)
	c.require(c.receiveOnly == "", "funcsource.%s applies only to funcsource.Receive: remove it from funcsource.New", c.receiveOnly)
	return &Source[T]{source: source{c}, door: door{opened: make(chan struct{})}}
}

// Send passes a record to the job, and waits until a completed checkpoint holds its effect. No failure then undoes
// that effect. A view that is ready shows it, unless the record waits in an operator such as a window or an AsyncMap;
// table.View.Sync waits for the latter. Exactly-once sinks publish their output shortly afterwards. Send also waits
// while the job is full (see [MaxPending]), and while a slow sink has three commits outstanding.
//
// After an error the record may or may not count, even if the error is the end of ctx. To be certain, send the
// record again, and drop repetitions with stream.Dedupe. Only an error that wraps [state.ErrNotReady] means that
// the job has not seen the record: the job was starting, standing by, restarting or stopping, or had ended. Send
// waits half a second for such a job.
//
// Send is safe for concurrent use, and concurrent calls share a checkpoint. The job's own functions must not call it.
// The caller must not change what the record points to afterwards.
func (s *Source[T]) Send(ctx context.Context, record T) error {
	in, err := s.door.enter(ctx)
	if err != nil {
		return err
	}
	safe := make(chan struct{})
	end, err := in.queue.(*queue[T]).add(ctx, func(context.Context) error { close(safe); return nil }, record)
	if err != nil {
		return notSent(err)
	}
	return in.await(ctx, safe, end)
}

// NewReader implements [connector.Source].
func (s *Source[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	if err := s.check(ctx.Context(), ctx.Config()); err != nil {
		return nil, err
	}
	q := &queue[T]{inbox: newInbox(ctx, s.config.maxPending)}
	form := &senders{inbox: q.inbox, queue: q, door: &s.door}
	if ctx.Subtask() == 0 {
		if err := s.door.open(form); err != nil {
			q.stopWatching()
			return nil, err
		}
	}
	connector.TrackTail(ctx.Context(), emittedTail{})
	return newReader(q, form), nil
}

// InProcess implements [connector.ProcessBound]. It returns true.
func (*Source[T]) InProcess() (reason string, ok bool) {
	return "it takes its records from calls of Send (funcsource.Receive can read them from a queue instead)", true
}

// emittedTail is the connector.Tail of a source that has emitted every confirmed record.
type emittedTail struct{}

func (emittedTail) End(context.Context) (any, error) { return emittedTail{}, nil }
func (emittedTail) Reached(any) bool                 { return true }

// startWait is how long Send waits for a reader. A job counts as running shortly before its readers exist.
const startWait = 500 * time.Millisecond

// door leads senders to the reader of the current attempt.
type door struct {
	mu      sync.Mutex
	current *senders
	// opened is closed while current is set.
	opened chan struct{}
}

func (d *door) open(s *senders) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		return connector.Fatal(fmt.Errorf("source %q of job %q is already reading this funcsource.Source: call funcsource.New once for each source of a running job",
			d.current.inbox.ctx.Config().Operator, d.current.inbox.ctx.Config().Job))
	}
	d.current = s
	close(d.opened)
	return nil
}

func (d *door) close(s *senders) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == s {
		d.current, d.opened = nil, make(chan struct{})
	}
}

func (d *door) enter(ctx context.Context) (*senders, error) {
	var timeout <-chan time.Time
	for ctx.Err() == nil {
		d.mu.Lock()
		current, opened := d.current, d.opened
		d.mu.Unlock()
		if current != nil {
			return current, nil
		}
		if timeout == nil {
			timeout = time.After(startWait)
		}
		select {
		case <-opened:
		case <-ctx.Done():
		case <-timeout:
			return nil, fmt.Errorf("the record was not sent: %w: the job is starting, standing by or restarting, has not reached this source, or has ended", state.ErrNotReady)
		}
	}
	return nil, notSent(context.Cause(ctx))
}

// notSent returns the error for a record that the job has not seen.
func notSent(cause error) error {
	if errors.Is(cause, errEnded) {
		return fmt.Errorf("the record was not sent: %w: %w", state.ErrNotReady, cause)
	}
	return fmt.Errorf("the record was not sent: %w", cause)
}

// senders is the form of [New]. Its acknowledgments only wake a sender.
type senders struct {
	inbox *inbox
	// queue is the inbox's *queue[T].
	queue any
	door  *door
}

func (*senders) begin() {}

func (s *senders) acknowledge(safe []delivery) {
	for _, d := range safe {
		s.inbox.release(d)
		_ = d.ack(s.inbox.open) // It cannot fail.
	}
}

func (s *senders) end() {
	s.door.close(s)
	s.inbox.finish()
}

// await waits until the delivery with this end is safe.
func (s *senders) await(ctx context.Context, safe <-chan struct{}, end int64) error {
	select {
	case <-safe:
	case <-ctx.Done():
	case <-s.inbox.open.Done():
	}
	ended := s.inbox.open.Err() != nil
	select {
	case <-safe:
		return nil
	default:
	}
	switch {
	case !ended && !s.inbox.hasEmitted(end):
		return fmt.Errorf("the record may or may not count, because it is waiting for the job to read it: %w", context.Cause(ctx))
	case !ended:
		return fmt.Errorf("the record may or may not count, because no checkpoint has confirmed it yet: %w", context.Cause(ctx))
	case s.inbox.hasEmitted(end):
		return fmt.Errorf("the record may or may not count, because no checkpoint has confirmed it: %w", errEnded)
	}
	return notSent(errEnded)
}
