package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

const (
	// closeTimeout bounds the wait for subtasks to close their operators after the last snapshot.
	closeTimeout = 30 * time.Second
	// discardTimeout bounds the deletion of unfinished snapshots, which delays a restart.
	discardTimeout = 5 * time.Second
)

// ServeMaster runs one attempt of the job for the host at the other end of conn. It sends the outcome
// to the host, and returns when the host has closed the connection or ctx has ended. The result is
// the error of the attempt, or nil if the job has finished or stopped. It closes conn.
func ServeMaster(ctx context.Context, conn net.Conn, job Job) error {
	s := openSocket(ctx, conn)
	defer s.close()
	m, err := newMasterAttempt(s, job)
	if err != nil {
		s.refuse(recovery.AsFatal(err))
		return err
	}
	defer m.closeStorages()
	s.listen(m.handle, m.cancel)
	err = m.run()
	switch {
	case err == nil:
		s.out.Send(frame.Finished, frame.Body{}.Int(m.carriers.finish()))
	case recovery.FencedBy(err, m.begin.jobID):
		// The cluster knows which of its masters is the leader, and restarts only that one.
		s.out.Send(frame.Failed, failedBody(errors.New(err.Error())))
	default:
		s.out.Send(frame.Failed, failedBody(err))
	}
	return err
}

// masterAttempt is one attempt in the master's process.
type masterAttempt struct {
	job    Job
	begin  begin
	log    *slog.Logger
	out    *frame.Writer
	opener *location.Opener
	health *health.Monitor
	// expected and overridden are as in recovery.StartOptions.
	expected   recovery.Claimant
	overridden *recovery.RestoreRequest
	layout     *graph.Layout
	// tasks is indexed by vertex and subtask.
	tasks    [][]*taskLink
	carriers *carriers
	grants   *grantRouter
	metrics  *masterMetrics

	// run sets master and shared before any subtask is started, and so before any report can arrive.
	master *master.Master
	shared *sharedTime
	// paths maps each storage that recovery has opened to the path that names the snapshot in it.
	paths sync.Map
	// downloaded, ready and closed have room for one answer from each task.
	downloaded    chan *downloadResult
	ready, closed chan struct{}
	savepoints    savepointRequests

	// ctx ends with the attempt, and parent with the connection.
	parent, ctx context.Context
	cancel      context.CancelCauseFunc
	running     sync.WaitGroup
}

func newMasterAttempt(s *socket, job Job) (*masterAttempt, error) {
	f, err := s.first(frame.Begin)
	if err != nil {
		return nil, err
	}
	layout, err := job.identify().check(f)
	if err != nil {
		return nil, err
	}
	m := &masterAttempt{out: s.out, parent: s.ctx, layout: layout}
	m.begin = begin{jobID: f.Text(), recorded: f.Int(), restored: pointer{f.Text(), f.Int(), f.Text()}}
	for i, v := range layout.Vertices {
		n := f.Int()
		if f.Err() != nil || n < 1 || n > maxSubtasks {
			return nil, fmt.Errorf("%w: vertex %q has the parallelism %d", frame.ErrMalformed, v.ID, n)
		}
		m.begin.parallelism = append(m.begin.parallelism, int(n))
		m.tasks = append(m.tasks, m.newTaskLinks(i, int(n)))
	}
	asked := job.Restore
	job.Restore, m.expected = m.begin.request(asked)
	if otherPath := asked.Path != "" && job.Restore.Path != asked.Path; otherPath || job.Restore.Fresh != asked.Fresh {
		m.overridden = new(recovery.NewRequest(asked.Path, asked.Rewind, asked.Fresh, asked.Nth))
	}
	if m.opener, err = job.prepare(); err != nil {
		return nil, err
	}
	m.job, m.log = job, job.Logger.With("job", job.Graph.Job)
	m.health = health.NewJobMonitor(m.log, job.Graph.LogsContent())
	m.ctx, m.cancel = context.WithCancelCause(health.NewContext(s.ctx, m.health))
	tasks := len(slices.Concat(m.tasks...))
	m.ready, m.closed = make(chan struct{}, tasks), make(chan struct{}, tasks)
	m.downloaded = make(chan *downloadResult, tasks)
	m.grants = newGrantRouter()
	m.carriers = &carriers{host: m, out: s.out, log: m.log}
	m.metrics = newMasterMetrics(&m.job, layout, m.begin.parallelism, m.health, m.log)
	return m, nil
}

// maxSubtasks is the highest parallelism of a stage.
const maxSubtasks = 1 << 15

// run runs the attempt, and returns nil if the job has finished or stopped.
func (m *masterAttempt) run() error {
	defer m.flushCommands()
	defer m.running.Wait()
	defer m.carriers.close()
	defer m.cancel(errAttemptEnded)
	m.running.Go(func() { watchHealth(m.ctx, m.health) })
	m.running.Go(func() { m.metrics.publish(m.ctx, m.sendMetrics) })
	blobs, err := m.openCheckpoints()
	if err != nil {
		return err
	}
	m.running.Go(func() { storage.RemoveStale(m.ctx, blobs, m.job.Graph.Job, m.log) })
	m.master = master.New(m.masterConfig(blobs))
	defer m.master.Close()
	if err := m.master.CheckStart(m.ctx); err != nil {
		return err
	}
	err = m.master.Recover(m.ctx)
	if recorded := m.master.Attempt(); recorded != nil {
		m.out.Send(frame.Recorded, frame.Body{}.Int(recorded.Number))
	} else if m.ctx.Err() != nil {
		return context.Cause(m.ctx) // With -s, Recover would make the failure of a worker fatal.
	}
	if errors.Is(err, recovery.ErrFinished) {
		m.log.Info("nothing to do", "reason", err)
		return nil
	}
	if err == nil {
		err = m.startSubtasks(blobs)
	}
	if err == nil {
		err = m.coordinate()
	}
	return m.master.Explain(m.parent, err)
}

// errAttemptEnded ends the goroutines of an attempt that has no other cause for its end.
var errAttemptEnded = errors.New("the attempt has ended")

func (m *masterAttempt) masterConfig(blobs storage.Blobs) master.Config {
	r := m.job.Restore
	return master.Config{
		Graph: m.job.Graph, Plan: m.job.planOptions(m.layout, m.begin.parallelism), Checkpoint: m.job.Checkpoint,
		Start: recovery.StartOptions{
			Blobs: blobs, RestorePath: r.Path, OpenPath: m.openPath, Claim: r.Claim, Rewind: r.Rewind, Fresh: r.Fresh,
			Nth: r.Nth, AcceptLoss: r.AcceptLoss, After: m.begin.after(), Expected: m.expected, Process: m.begin.jobID,
			Overridden: m.overridden, Verify: m.download, Now: wallMillis, Logger: m.job.Logger,
		},
		Observe:             func(b storage.Blobs) storage.Blobs { return b },
		OpenDir:             func(dir string) (storage.Blobs, error) { return m.opener.Open(m.ctx, dir) },
		ExactSavepointPaths: true, Dispatch: m.carriers.dispatch, Count: m.metrics.count, Logger: m.log,
		BeforeBarrier: m.checkSharedFiles,
		OnEvent: func(n coord.Notice) {
			m.metrics.observe(n)
			m.carriers.ended(n)
		},
	}
}

// startSubtasks connects the master and waits until every subtask is built.
func (m *masterAttempt) startSubtasks(blobs storage.Blobs) error {
	a := m.master.Attempt()
	s := &start{
		Revision: revision, Lineage: a.Lineage, Attempt: a.Number, NextID: a.NextID, PublishFrom: a.Reprocess.PublishFrom,
		Parallelism: m.begin.parallelism, Record: witness{Name: a.NewestRecord()},
	}
	var err error
	if s.Record.Content, err = blobs.Get(m.ctx, s.Record.Name); err != nil {
		return fmt.Errorf("read ledger record %s in %s: %w", s.Record.Name, blobs, err)
	}
	if from := a.Restored; from != nil {
		s.From = m.locate(a.RestoredBlobs, a.RestoredDir, from)
		s.From.Share, s.From.FollowsStop, s.From.Rewound = a.Share, a.FollowsStop, a.Rewound
	}
	if err := m.writeSinkWitness(s); err != nil {
		return err
	}
	if err := m.connect(); err != nil {
		return err
	}
	m.logUnscaledStages()
	m.broadcast(command{Start: s})
	if err := m.await(m.ctx, m.ready); err != nil {
		return err
	}
	m.removeSinkWitnesses(s)
	return nil
}

// logUnscaledStages reports the stages that do not take the parallelism of their vertex.
func (m *masterAttempt) logUnscaledStages() {
	for _, s := range m.master.Plan().Stages {
		if tasks := m.begin.parallelism[m.layout.VertexOf(s)]; tasks != s.Parallelism {
			m.log.Info("a stage takes the parallelism of its input instead of that of its vertex, so that its records keep "+
				"their order; scale both vertices together, or put stream.Rebalance before the stage if the order does not matter",
				"stage", s.ID, "subtasks", s.Parallelism, "vertex_parallelism", tasks)
		}
	}
}

// coordinate runs the subtasks, the enumerators and the coordinator until the job ends or the attempt fails.
func (m *masterAttempt) coordinate() error {
	c := m.master.Coordinator()
	m.metrics.runs(m.master.Attempt(), m.master.Plan(), c)
	m.broadcast(command{Run: true})
	m.master.StartEnumerators(m.spawn)
	m.running.Go(func() { m.shared.run(m.ctx) })
	m.running.Go(func() {
		m.grants.run(m.ctx, grantInterval(m.begin.parallelism), m.producers())
	})
	if m.master.Restored().HasKeyedState() {
		m.carriers.hold()
		m.running.Go(m.announceRestored)
	}
	m.carriers.start()
	err := c.Run(m.ctx)
	if err == nil {
		if h := m.master.Handover(); h != nil && c.Status().Outcome == recovery.Stopped {
			m.log.Info("the job has stopped", "published", h.Message)
		}
		m.closeSubtasks()
		return nil
	}
	m.cancel(err)
	discarding, cancel := context.WithTimeout(context.WithoutCancel(m.ctx), discardTimeout)
	defer cancel()
	c.DiscardUnfinished(discarding)
	return context.Cause(m.ctx) // the first error, which may be a subtask's
}

// announceRestored releases the subtasks and the carriers that wait for the end of the restore.
func (m *masterAttempt) announceRestored() {
	select {
	case <-m.master.Coordinator().Restored():
		m.broadcast(command{Restored: true})
		m.carriers.resume()
	case <-m.ctx.Done():
	}
}

// closeSubtasks lets the operators close before the host ends their processes.
func (m *masterAttempt) closeSubtasks() {
	m.broadcast(command{Close: true})
	ctx, cancel := context.WithTimeout(m.parent, closeTimeout)
	defer cancel()
	if err := m.await(ctx, m.closed); err != nil {
		m.log.Warn("the job has ended and its output is committed, but not all operators have closed", "error", err)
	}
	m.sendMetrics()
}

// await waits for one answer from each task.
func (m *masterAttempt) await(ctx context.Context, answers <-chan struct{}) error {
	for range cap(answers) {
		select {
		case <-answers:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (m *masterAttempt) sendMetrics() { m.out.Send(frame.Metrics, m.metrics.collect()) }

// spawn runs a component on a new goroutine. An error of the component ends the attempt.
func (m *masterAttempt) spawn(run func(context.Context) error) {
	m.running.Go(func() { supervise(m.ctx, run, m.cancel) })
}

// handle handles a frame of the host.
func (m *masterAttempt) handle(t frame.Type, body []byte) error {
	f := frame.Parse(body)
	switch t {
	case frame.Control:
		vertex, subtask := f.Int(), f.Int()
		if vertex < 0 || vertex >= int64(len(m.tasks)) || subtask < 0 || subtask >= int64(len(m.tasks[vertex])) {
			return fmt.Errorf("%w: the job has no vertex %d with a subtask %d", frame.ErrMalformed, vertex, subtask)
		}
		return m.tasks[vertex][subtask].receive(f)
	case frame.Carrier:
		c := (carrier{id: f.Int(), purpose: frame.Purpose(f.Int()), native: f.Bool(), path: f.Text()})
		if f.Err() == nil {
			m.carriers.arrived(&c)
		}
	case frame.Aborted:
		m.carriers.aborted(f.Int())
	case frame.Unavailable:
		m.carriers.unavailable(f.Text())
	default:
		return fmt.Errorf("%w: the master takes no frame of type %d", frame.ErrMalformed, t)
	}
	return f.Err()
}

// supervise calls run and passes its error or panic to fail, also if run exits the goroutine.
func supervise(ctx context.Context, run func(context.Context) error, fail func(error)) {
	err := errors.New("code of the job ended its goroutine (runtime.Goexit)")
	defer func() {
		if err != nil {
			fail(err)
		}
	}()
	err = worker.Guard(func() error { return run(ctx) })
}

func wallMillis() int64 { return time.Now().UnixMilli() }
