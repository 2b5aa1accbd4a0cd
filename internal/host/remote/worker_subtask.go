package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/storage"
)

// errClosed ends a subtask after the last snapshot of the job.
var errClosed = errors.New("the job has ended")

// subtask is one subtask and its connection to the host.
type subtask struct {
	workers *workers
	id      stage.TaskID
	index   int64
	head    *graph.Node
	out     *frame.Writer
	reports controlWriter
	// commands belongs to the goroutine that reads the socket.
	commands controlReader
	// start and run receive the commands of these names.
	start chan *start
	run   chan struct{}
	// built is set before the master is told that the subtask is ready. No element and no further
	// command arrives before that.
	built atomic.Pointer[builtSubtask]
	// locations holds the open storage of each stage.Barrier.Target.Location.
	locations sync.Map

	ctx    context.Context
	cancel context.CancelCauseFunc
	// opening counts the goroutines of open, which the reader of the socket starts.
	opening sync.WaitGroup
}

// builtSubtask is the task with its ends of the edges.
type builtSubtask struct {
	*worker.Subtask
	inputs  *inputs
	outputs *outputs
	peers   *peers
	metrics map[string]*stage.Metrics
	pool    *memory.Pool
}

// serve runs the subtask of one connection, and returns when the host has closed the connection.
func (w *workers) serve(ctx context.Context, conn net.Conn) {
	socket := openSocket(ctx, conn)
	s, err := w.accept(socket)
	if err != nil {
		socket.refuse(recovery.AsFatal(err))
		socket.close()
		return
	}
	defer s.opening.Wait()
	defer socket.close()
	defer s.cancel(errAttemptEnded)
	socket.listen(s.handle, s.fail)
	// User code may exit its goroutine, so the subtask needs its own.
	var running sync.WaitGroup
	running.Go(func() { supervise(s.ctx, s.work, s.fail) })
	running.Wait()
	if errors.Is(context.Cause(s.ctx), errClosed) {
		s.reports.send(report{Closed: true})
	}
}

// accept reads the first frame of a connection.
func (w *workers) accept(socket *socket) (*subtask, error) {
	f, err := socket.first(frame.Hello)
	if err != nil {
		return nil, err
	}
	if err := w.check(f); err != nil {
		return nil, err
	}
	at := address{f.Int(), f.Int()}
	if f.Err() != nil || at.stage < 0 || at.stage >= int64(len(w.stages)) || at.subtask < 0 || at.subtask >= maxSubtasks {
		return nil, fmt.Errorf("%w: the job has no stage %d with a subtask %d", frame.ErrMalformed, at.stage, at.subtask)
	}
	of := w.stages[at.stage]
	s := &subtask{
		workers: w, id: stage.TaskID{Stage: of.ID, Subtask: int(at.subtask)}, index: at.stage, head: of.Head(),
		out: socket.out, reports: controlWriter{out: socket.out, to: at}, start: make(chan *start, 1), run: make(chan struct{}, 1),
	}
	s.ctx, s.cancel = context.WithCancelCause(socket.ctx)
	return s, nil
}

// work builds the subtask and runs it until ctx ends or an operator fails.
func (s *subtask) work(ctx context.Context) error {
	var begin *start
	select {
	case begin = <-s.start:
	case <-ctx.Done():
		return nil
	}
	defer s.startMetrics(ctx, progressEvery(begin.Parallelism))()
	attempt := s.workers.join(ctx, begin)
	defer s.workers.leave(attempt)
	if attempt.err != nil {
		return attempt.err
	}
	b, err := s.build(ctx, attempt)
	if err != nil {
		return err
	}
	s.locations.Store("", attempt.blobs)
	s.built.Store(b)
	s.reports.send(report{Ready: true})
	select {
	case <-s.run:
	case <-ctx.Done():
		return nil
	}
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer b.WaitForSnapshots()
	reporting.Go(func() { b.peers.run(ctx) })
	horizon := grantHorizon(attempt.plan, s.workers.job.BufferTimeout)
	reporting.Go(func() { b.inputs.grant(ctx, grantInterval(attempt.plan), horizon, b.outputs.lender.channels) })
	reporting.Go(func() { b.outputs.lender.run(ctx, horizon) })
	reporting.Go(func() {
		onSignal(ctx, b.outputs.newWatermark, s.workers.job.WatermarkInterval, b.outputs.sendWatermarks)
	})
	// The failure must end ctx before the deferred calls wait.
	supervise(ctx, b.Run, s.fail)
	return nil
}

func (s *subtask) build(ctx context.Context, a *workerAttempt) (*builtSubtask, error) {
	of := a.plan.Stages[s.index]
	b := &builtSubtask{metrics: map[string]*stage.Metrics{}, pool: a.pool}
	for _, n := range of.Nodes {
		b.metrics[n.ID] = &stage.Metrics{}
	}
	c := worker.SubtaskConfig{
		ID: s.id, From: a.restored, Reporter: reporter{s}, Waker: stage.NewWaker(), Intake: &stage.Intake{}, Utilization: &stage.Utilization{}, Metrics: b.metrics,
	}
	b.peers = newPeers(&s.reports, &c, of.Head())
	if worker.PausedAtStart(a.plan)[s.id] > 0 {
		b.peers.gate.Close()
	}
	b.inputs, b.outputs = newInputs(s, &c), newOutputs(ctx, s, c.Waker)
	for i, e := range Edges(a.plan) {
		var err error
		if e.To == of {
			err = b.inputs.add(i, e, &c)
		} else if e.From == of {
			err = b.outputs.add(i, e, &c)
		}
		if err != nil {
			return nil, err
		}
	}
	var err error
	b.Subtask, err = a.worker.NewSubtask(ctx, c)
	b.inputs.task = b.Subtask
	return b, err
}

// fail ends the subtask, and reports the first error to the master.
func (s *subtask) fail(err error) {
	if s.ctx.Err() == nil {
		s.reports.send(report{Fail: newFailure(0, err)})
	}
	s.cancel(err)
}

// handle handles a frame of the host.
func (s *subtask) handle(t frame.Type, body []byte) error {
	b := s.built.Load()
	if t == frame.Element && b != nil {
		return b.inputs.receive(body)
	}
	f := frame.Parse(body)
	switch {
	case t == frame.Control:
		f.Int() // The host has used the address.
		f.Int()
		var c command
		if complete, err := s.commands.receive(f, &c); !complete {
			return err
		}
		return s.obey(&c, b)
	case t == frame.Credit && b != nil:
		b.outputs.credit(f.Int())
	case t == frame.Aligned && b != nil:
		b.inputs.aligned(f.Int())
	default:
		return fmt.Errorf("%w: the subtask takes no frame of type %d now", frame.ErrMalformed, t)
	}
	return f.Err()
}

// obey performs a command. b is nil until the subtask is built.
func (s *subtask) obey(c *command, b *builtSubtask) error {
	switch {
	case c.Start != nil && b == nil && len(s.start) == 0:
		s.start <- c.Start
	case b == nil:
		return fmt.Errorf("%w: a command has arrived before the subtask was ready", frame.ErrMalformed)
	case c.Run:
		notify(s.run)
	case c.Grants != nil:
		b.outputs.apply(c.Grants)
	case c.Trigger != nil:
		b.outputs.lender.expect(c.Trigger.ID)
		return b.inputs.trigger(c.Trigger)
	case c.Expect != 0:
		b.outputs.lender.expect(c.Expect)
		b.PostExpect(c.Expect)
	case c.Drain:
		b.PostDrain()
	case c.Complete != 0:
		b.inputs.complete(c.Complete)
	case c.Aborted != 0:
		b.outputs.lender.resolve(c.Aborted)
		b.inputs.abort(c.Aborted)
	case c.Committed != 0:
		b.PostCommitted(c.Committed)
	case c.Event != nil:
		custom, err := decodeEvent(s.head, c.Event.Custom)
		if err != nil {
			return err
		}
		e := c.Event
		b.PostEvent(stage.SourceEvent{Seq: e.Seq, Splits: e.Splits, NoMoreSplits: e.NoMoreSplits, FirstSplitsAssigned: e.FirstSplitsAssigned, Custom: custom})
	case c.Abandon != 0:
		s.abandon(c.Abandon)
	case c.Open != nil:
		s.opening.Go(func() { s.open(c.Open) })
	case c.Close:
		s.out.Send(frame.Done, nil)
		s.cancel(errClosed)
	default:
		b.peers.obey(c)
	}
	return nil
}

// abandon releases the host from a carrier. It ignores 0.
func (s *subtask) abandon(carrier int64) {
	if carrier != 0 {
		s.out.Send(frame.Abandoned, frame.Body{}.Int(carrier))
	}
}

// open opens the location of a savepoint, so that its barrier need not wait for the storage.
func (s *subtask) open(w *witness) {
	blobs, err := s.workers.opener.Open(s.ctx, w.Location)
	if err == nil {
		err = w.confirm(s.ctx, blobs, "the savepoint directory")
	}
	if err != nil {
		s.reports.send(report{Opened: newFailure(w.ID, err)})
		return
	}
	s.locations.Store(w.Location, blobs)
	s.reports.send(report{Opened: &failure{ID: w.ID}})
}

// resolve returns a barrier with its open storage.
func (s *subtask) resolve(encoded *barrier) (*stage.Barrier, error) {
	blobs, ok := s.locations.Load(encoded.Location)
	if !ok {
		return nil, fmt.Errorf("%w: the location of snapshot %d was not opened", frame.ErrMalformed, encoded.ID)
	}
	b := encoded.decode()
	b.Target.Blobs = blobs.(storage.Blobs)
	return b, nil
}
