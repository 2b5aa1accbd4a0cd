package remote

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/master"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// ServeWorkers runs one task of the host for each connection to l, until ctx ends. The tasks of one attempt
// must belong to different vertices. budget is the memory of the process in bytes, or 0 if it is unknown.
// ServeWorkers closes l, and returns when all subtasks have ended. The error is nil unless l has failed.
func ServeWorkers(ctx context.Context, l net.Listener, job Job, budget int64) error {
	w := &workers{identity: job.identify(), budget: budget, attempts: map[attemptKey]*workerAttempt{}}
	w.opener, _ = job.prepare() // identify has the same error, which each connection is sent.
	w.job, w.log = job, job.Logger.With("job", job.Graph.Job)
	defer func() {
		if err := w.opener.Close(); err != nil {
			w.log.Warn("could not close the storages", "error", err)
		}
	}()
	defer func() { w.localCopy.Close(false) }()
	var running sync.WaitGroup
	defer running.Wait()
	w.health = health.NewJobMonitor(w.log, job.Graph.LogsContent())
	serving, cancel := context.WithCancel(health.NewContext(jobcontext.With(ctx, func(v *jobcontext.Values) { v.SeparateProcesses = true }), w.health))
	defer cancel()
	running.Go(func() { watchHealth(serving, w.health) })
	running.Go(func() { memory.HoldBallast(serving, budget, nil) })
	running.Go(func() {
		<-serving.Done()
		_ = l.Close() // Closing only ends Accept.
	})
	for {
		conn, err := l.Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept a subtask: %w", err)
		}
		running.Go(func() { w.serve(serving, conn) })
	}
}

// workers is a worker process.
type workers struct {
	identity
	job    Job
	budget int64
	log    *slog.Logger
	opener *location.Opener
	health *health.Monitor
	// localCopy is set within openingCopy, and lasts for all attempts. It is nil if the job keeps no copy.
	openingCopy sync.Once
	localCopy   *localcopy.Copy

	mu sync.Mutex
	// attempts has more than one entry only while the subtasks of a failed attempt are ending.
	attempts map[attemptKey]*workerAttempt
}

type attemptKey struct {
	lineage string
	number  int64
}

// workerAttempt holds what the subtasks of one attempt share in this process.
type workerAttempt struct {
	key attemptKey
	// users is guarded by workers.mu.
	users int
	// reader and candidate serve the downloads, which precede the start.
	reader    *download.Reader
	candidate candidate

	// The first subtask sets the remaining fields within opening.
	opening  sync.Once
	err      error
	blobs    storage.Blobs
	plan     *graph.Plan
	tables   map[*graph.Stage]bool
	restored *worker.Restored
	pool     *memory.Pool
	worker   *worker.Worker
}

// join returns the resources of an attempt, which need not be open yet. The caller must call leave.
func (w *workers) join(key attemptKey) *workerAttempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.attempts[key] == nil {
		w.attempts[key] = &workerAttempt{key: key, reader: worker.NewReader(w.lsmConfig(), w.log)}
	}
	w.attempts[key].users++
	return w.attempts[key]
}

// openOnce opens the resources of an attempt, unless another task has done so.
func (w *workers) openOnce(ctx context.Context, a *workerAttempt, layout *graph.Layout, s *start) error {
	a.opening.Do(func() {
		a.candidate.forget()
		a.err = worker.Guard(func() error { return w.open(ctx, a, layout, s) })
	})
	return a.err
}

// lsmConfig returns nil with the heap backend.
func (w *workers) lsmConfig() *worker.LSMConfig {
	if !w.job.LSM {
		return nil
	}
	return &worker.LSMConfig{
		Dir:    cmp.Or(w.job.LSMDir, worker.DefaultLSMDir()),
		Memory: cmp.Or(w.job.LSMMemory, worker.DefaultLSMMemory(w.budget)),
	}
}

// leave removes the local state of an attempt when its last subtask has ended.
func (w *workers) leave(a *workerAttempt) {
	w.mu.Lock()
	a.users--
	last := a.users == 0
	if last {
		delete(w.attempts, a.key)
	}
	w.mu.Unlock()
	if last {
		a.reader.Release()
	}
	if last && a.worker != nil {
		a.worker.Close()
	}
	if last && a.pool != nil {
		if err := a.pool.Close(); err != nil {
			w.log.Warn("could not release state memory", "error", err)
		}
	}
}

func (w *workers) open(ctx context.Context, a *workerAttempt, layout *graph.Layout, s *start) (err error) {
	j := &w.job
	if a.blobs, err = w.opener.Open(ctx, j.Checkpoint.Dir); err != nil {
		return err
	}
	if err := s.Record.confirm(ctx, a.blobs, "the checkpoint directory"); err != nil {
		return err
	}
	if err := confirmSinkWitness(ctx, j.Graph, s); err != nil {
		return err
	}
	from, err := w.load(ctx, a.blobs, s.From)
	if err != nil {
		return err
	}
	// The master has logged what the restore drops or converts.
	if a.plan, a.restored, err = master.Plan(j.Graph, from.Meta, j.planOptions(layout, s.Parallelism), slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	a.tables = tableStages(a.plan)
	c := worker.Config{
		Job: j.Graph.Job, Lineage: s.Lineage, Attempt: s.Attempt, Plan: a.plan, Checkpoint: j.Checkpoint, Blobs: a.blobs,
		FirstCheckpoint: s.NextID, Now: wallMillis,
		PublishFrom: s.PublishFrom, Slot: true, Logger: w.log, OperatorLogger: j.Logger,
	}
	if r := a.restored; r != nil {
		r.Blobs = a.reader.Open(from.Blobs, from.Dir)
		r.Dir = from.Dir
		r.ShareFiles = s.From.Share
		r.FollowsStop, r.Rewound = s.From.FollowsStop, s.From.Rewound
	}
	c.LSM, c.Reader = w.lsmConfig(), a.reader
	c.LocalCopy = w.copyOf(ctx, a.blobs)
	var heap int64
	if !j.LSM {
		heap = cmp.Or(j.HeapMemory, worker.DefaultHeapMemory(w.budget))
	}
	a.pool = memory.NewPool(heap)
	c.Pool = a.pool
	a.worker, err = worker.New(c)
	return err
}

// load reads the metadata of the restored snapshot, and returns it with its location. The result is zero if p is nil.
func (w *workers) load(ctx context.Context, checkpoints storage.Blobs, p *restorePoint) (s download.Snapshot, err error) {
	if p == nil {
		return s, nil
	}
	s.Blobs, s.Dir = checkpoints, p.Dir
	if p.Path != "" {
		s.Blobs, s.Dir, err = recovery.OpenPath(ctx, w.opener)(p.Path)
	}
	if err == nil {
		s.Meta, err = snapshot.Load(ctx, s.Blobs, s.Dir)
	}
	if err == nil && (s.Meta.ID != p.ID || s.Meta.Completed != p.Completed) {
		err = fmt.Errorf("%s holds another snapshot", s.Dir)
	}
	if err != nil {
		return download.Snapshot{}, fmt.Errorf("a worker cannot read snapshot %d, which the master has read: %w; all machines of the cluster must reach the snapshot under the same path", p.ID, err)
	}
	if p.Path == "" {
		s.Blobs, s.Copy = w.copyOf(ctx, checkpoints).Reading(s.Blobs, s.Dir, s.Meta)
	}
	return s, nil
}

// copyOf returns the local copy of the job's checkpoints, or nil.
func (w *workers) copyOf(ctx context.Context, checkpoints storage.Blobs) *localcopy.Copy {
	w.openingCopy.Do(func() {
		g := w.job.Graph
		cfg := localcopy.Config{Dir: g.LocalCopyDir, Job: g.Job, Blobs: checkpoints, Logger: w.log}
		w.localCopy = localcopy.Open(ctx, cfg)
	})
	return w.localCopy
}
