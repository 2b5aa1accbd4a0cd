package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/storage"
)

// neighborCredit is the further credit, in bytes, that the host gets for each subtask after the first. The
// records that a slow subtask has granted then seldom use up the credit of its neighbors. A quarter of it
// applies in the other direction.
const neighborCredit = 256 << 10

// errClosed ends a task after the last snapshot of the job.
var errClosed = errors.New("the job has ended")

// hostTask is the worker's end of one task of the host. It runs its part of each stage of its vertex.
type hostTask struct {
	workers *workers
	layout  *graph.Layout
	at      address
	out     *frame.Writer
	outlet  *outlet
	inlet   inlet
	reports *controlWriter
	// parallelism has the number of tasks of each vertex. It and limits are set before the subtasks are built.
	parallelism []int
	limits      grantLimits
	// start and run receive the commands of these names.
	start chan *start
	run   chan struct{}
	// markRestored closes restored.
	restored     chan struct{}
	markRestored func()
	// built is set before the master is told that the task is ready. No element and no further
	// command arrives before that.
	built atomic.Pointer[builtTask]
	// locations holds the open storage of each stage.Barrier.Target.Location.
	locations sync.Map

	// commands and lastAligned, which is a carrier, belong to the goroutine that reads the socket.
	commands    controlReader
	lastAligned int64

	ctx    context.Context
	cancel context.CancelCauseFunc
	// opening counts the goroutines of open, which the reader of the socket starts.
	opening sync.WaitGroup
}

// builtTask holds the subtasks of a hostTask.
type builtTask struct {
	// subtasks are in the order of the plan.
	subtasks []*subtask
	// consumers and producers are keyed by edge and producer.
	consumers, producers map[[2]int]*subtask
	pool                 *memory.Pool
}

// serve runs the task of one connection, and returns when the host has closed the connection.
func (w *workers) serve(ctx context.Context, conn net.Conn) {
	socket := openSocket(ctx, conn)
	t, err := w.accept(socket)
	if err != nil {
		socket.refuse(recovery.AsFatal(err))
		socket.close()
		return
	}
	defer t.reports.flush()
	defer t.opening.Wait()
	defer socket.close()
	defer t.cancel(errAttemptEnded)
	socket.listen(t.handle, t.fail)
	// User code may exit its goroutine, so the task needs its own.
	var running sync.WaitGroup
	running.Go(func() { supervise(t.ctx, t.work, t.fail) })
	running.Wait()
	if errors.Is(context.Cause(t.ctx), errClosed) {
		t.reports.send(report{Closed: true})
	}
}

// accept reads the first frame of a connection.
func (w *workers) accept(socket *socket) (*hostTask, error) {
	f, err := socket.first(frame.Hello)
	if err != nil {
		return nil, err
	}
	layout, err := w.check(f)
	if err != nil {
		return nil, err
	}
	at := address{f.Int(), f.Int()}
	if f.Err() != nil || at.vertex < 0 || at.vertex >= int64(len(layout.Vertices)) || at.subtask < 0 || at.subtask >= maxSubtasks {
		return nil, fmt.Errorf("%w: the job has no vertex %d with a subtask %d", frame.ErrMalformed, at.vertex, at.subtask)
	}
	t := &hostTask{
		workers: w, layout: layout, at: at, out: socket.out, outlet: newOutlet(socket.out),
		inlet:   inlet{out: socket.out, active: make(chan struct{}, 1)},
		reports: newControlWriter(socket.out, layout, at), start: make(chan *start, 1), run: make(chan struct{}, 1),
	}
	t.restored = make(chan struct{})
	t.markRestored = sync.OnceFunc(func() { close(t.restored) })
	t.ctx, t.cancel = context.WithCancelCause(socket.ctx)
	return t, nil
}

// work builds the subtasks and runs them until ctx ends or an operator fails.
func (t *hostTask) work(ctx context.Context) error {
	begin, err := t.nextStart(ctx)
	if err != nil {
		return err
	}
	attempt := t.workers.join(attemptKey{begin.Lineage, begin.Attempt})
	defer t.workers.leave(attempt)
	for begin.Download != nil {
		if err := t.download(ctx, attempt, begin); err != nil {
			return err
		}
		if begin, err = t.nextStart(ctx); err != nil {
			return err
		}
	}
	defer t.startMetrics(ctx, progressEvery(t.layout, begin.Parallelism))()
	if err := t.workers.openOnce(ctx, attempt, t.layout, begin); err != nil {
		return err
	}
	t.parallelism = begin.Parallelism
	t.limits = grantLimitsOf(attempt.plan, attempt.tables, grantInterval(t.parallelism), attempt.plan.Settings.BufferTimeout)
	b, err := t.build(ctx, attempt)
	if err != nil {
		return err
	}
	t.locations.Store("", attempt.blobs)
	if neighbors := int64(len(b.subtasks) - 1); neighbors > 0 {
		t.out.Send(frame.Credit, frame.Body{}.Int(neighbors*neighborCredit))
		t.outlet.credit(neighbors * neighborCredit / 4)
		t.inlet.least = neighborCredit / 4
	}
	t.built.Store(b)
	t.reports.send(report{Ready: true, Revision: revision})
	select {
	case <-t.run:
	case <-ctx.Done():
		return nil
	}
	var running sync.WaitGroup
	defer running.Wait()
	for _, s := range b.subtasks {
		running.Go(func() { s.work(ctx) })
	}
	running.Go(func() { t.grant(ctx, b.subtasks) })
	return nil
}

// nextStart waits for a start command.
func (t *hostTask) nextStart(ctx context.Context) (*start, error) {
	select {
	case s := <-t.start:
		if s.Revision != revision {
			return nil, errMixedReleases
		}
		return s, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (t *hostTask) build(ctx context.Context, a *workerAttempt) (*builtTask, error) {
	b := &builtTask{consumers: map[[2]int]*subtask{}, producers: map[[2]int]*subtask{}, pool: a.pool}
	for _, of := range a.plan.Stages {
		if t.layout.VertexOf(of) != int(t.at.vertex) {
			continue
		}
		for i := int(t.at.subtask); i < of.Parallelism; i += t.tasksOf(of) {
			if err := b.addSubtask(ctx, t, a, of, i); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

// tasksOf returns the number of tasks that take the subtasks of a stage in turn.
func (t *hostTask) tasksOf(s *graph.Stage) int { return t.parallelism[t.layout.VertexOf(s)] }

// fail ends all subtasks, and reports the first error to the master.
func (t *hostTask) fail(err error) {
	if t.ctx.Err() == nil {
		t.reports.send(report{Fail: newFailure(0, err)})
	}
	t.cancel(err)
}

// handle handles a frame of the host.
func (t *hostTask) handle(kind frame.Type, body []byte) error {
	b := t.built.Load()
	if kind == frame.Element && b != nil {
		return b.receive(body)
	}
	f := frame.Parse(body)
	switch {
	case kind == frame.Control:
		f.Int() // The host has used the address.
		f.Int()
		return receiveEach(&t.commands, f, func(c *command) error { return t.obey(c, b) })
	case kind == frame.Credit && b != nil:
		t.outlet.credit(f.Int())
	case kind == frame.Aligned && b != nil:
		t.aligned(f.Int(), b)
	default:
		return fmt.Errorf("%w: the subtask takes no frame of type %d now", frame.ErrMalformed, kind)
	}
	return f.Err()
}

// receive passes the body of an Element frame to its consumer.
func (b *builtTask) receive(body []byte) error {
	h, payload, err := frame.ParseElement(body)
	if err != nil {
		return err
	}
	s := b.consumers[[2]int{int(h.Edge), int(h.From)}]
	if s == nil {
		return fmt.Errorf("%w: the task has no channel from %d on edge %d", frame.ErrMalformed, h.From, h.Edge)
	}
	return s.inputs.receive(h, payload, len(body))
}

// aligned handles frame.Aligned.
func (t *hostTask) aligned(carrier int64, b *builtTask) {
	t.lastAligned = carrier
	t.outlet.release(carrier - 1)
	for _, s := range b.subtasks {
		s.inputs.aligned(carrier)
	}
	leaves := func(l graph.Link) bool { return l.From == int(t.at.vertex) }
	if len(t.outlet.lanes) == 0 && slices.ContainsFunc(t.layout.Links, leaves) {
		t.outlet.abandon(carrier) // In this attempt the task uses no link of its vertex, so no barrier will pass.
	}
}

// overtaken is called with the carrier of a barrier when an element follows that barrier. Unless that carrier is
// aligned, it is gone. No lane may then wait for it, because the input of that lane would use up the credit
// with which the barrier reaches the others.
func (t *hostTask) overtaken(carrier int64) {
	if carrier > t.lastAligned && len(t.outlet.lanes) > 1 {
		t.outlet.abandon(carrier)
	}
}

// obey performs a command. b is nil until the subtasks are built.
func (t *hostTask) obey(c *command, b *builtTask) error {
	switch {
	case c.Start != nil && b == nil && len(t.start) == 0:
		t.start <- c.Start
	case b == nil:
		return fmt.Errorf("%w: a command has arrived before the subtask was ready", frame.ErrMalformed)
	case c.Run:
		notify(t.run)
	case c.Restored:
		t.markRestored()
	case c.Grants != nil:
		for _, g := range c.Grants {
			b.producers[[2]int{g.Edge, g.From}].outputs.apply(g)
		}
	case c.Abandon != 0:
		t.outlet.abandon(c.Abandon)
	case c.Open != nil:
		t.opening.Go(func() { t.open(c.Open) })
	case c.Close:
		t.out.Send(frame.Done, nil)
		t.cancel(errClosed)
	case c.Member < 0 || c.Member >= len(b.subtasks):
		return fmt.Errorf("%w: the vertex has no stage %d", frame.ErrMalformed, c.Member)
	default:
		return b.subtasks[c.Member].obey(c)
	}
	return nil
}

// open opens the location of a savepoint, so that its barrier need not wait for the storage.
func (t *hostTask) open(w *witness) {
	blobs, err := t.workers.opener.Open(t.ctx, w.Location)
	if err == nil {
		err = w.confirm(t.ctx, blobs, "the savepoint directory")
	}
	if err != nil {
		t.reports.send(report{Opened: newFailure(w.ID, err)})
		return
	}
	t.locations.Store(w.Location, blobs)
	t.reports.send(report{Opened: &failure{ID: w.ID}})
}

// resolve returns a barrier with its open storage.
func (t *hostTask) resolve(encoded *barrier) (*stage.Barrier, error) {
	blobs, ok := t.locations.Load(encoded.Location)
	if !ok {
		return nil, fmt.Errorf("%w: the location of snapshot %d was not opened", frame.ErrMalformed, encoded.ID)
	}
	b := encoded.decode()
	b.Target.Blobs = blobs.(storage.Blobs)
	return b, nil
}
