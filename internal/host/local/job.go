package local

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/standby"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// Job runs a graph, and restarts it after failures as the restart strategy allows. Run may be
// called only once. The other methods are safe for concurrent use.
type Job struct {
	graph *graph.Graph
	opts  Options
	batch bool
	// opener opens the storages that options and requests name.
	opener   *location.Opener
	log      *slog.Logger
	pool     *memory.Pool
	m        *metrics
	health   *health.Monitor
	partners *observe.PartnerWatch
	// stalls is the watchdog's last result.
	stalls atomic.Pointer[[]stall.Stall]
	// recorder is replaced when Run begins, before any goroutine of the job reads it.
	recorder *observe.Recorder
	// process distinguishes this process's ledger claims from those of processes with the same host
	// name and PID in other containers.
	process string
	// starts keeps the start positions of the sources across attempts.
	starts jobcontext.ResolvedStarts
	// now is the wall clock of the tasks in ms.
	now func() int64
	// probed is true once the storage at a URL has passed storage.Probe. Only the goroutine of run
	// uses it.
	probed bool
	// endCleanup ends the removal of stale files. It is nil if no removal was started. Only the
	// goroutine of run uses it.
	endCleanup func()
	// removing has the goroutine that removes the local state of the last attempt. The delay before a restart passes
	// meanwhile, and a standby takes over.
	removing sync.WaitGroup
	// lease is nil unless the checkpoint directory is a URL. Only the goroutine of run uses it.
	lease *jobLease
	// waiting is true while a standby has neither the lock nor the lease.
	waiting atomic.Bool
	// check is nil unless the process has stood by. It runs in checking until endCheck is called. Only the
	// goroutine of run uses endCheck and turn.
	check    atomic.Pointer[standby.Check]
	checking sync.WaitGroup
	endCheck context.CancelFunc
	turn     standby.Turn
	// localCopy is nil until the checkpoint storage is open, and if the job keeps no local copy.
	localCopy atomic.Pointer[localcopy.Copy]

	mu      sync.Mutex
	current *attempt
	// plan is the plan of the current or the last attempt.
	plan *graph.Plan
	// endStart interrupts an attempt that is not running yet, or the pause before it.
	endStart    func()
	phase       observe.Phase
	suspended   bool        // Suspend or SuspendAfterRestore was called
	stopped     bool        // the job ended by Suspend or by a stop with a savepoint
	caughtUp    atomic.Bool // the last attempt has processed and committed the backlog of a scheduled run
	ended       bool        // Run has returned, or is about to
	restarts    int
	restarter   *coord.Restarter
	lastRestart time.Time // time of the last restart of the job or of a region
	failure     error
	stalled     error // why a stop was aborted
	fenced      error // why the job must end after it has lost its lease
	started     time.Time
	changed     time.Time
	done        recordCounts // totals of the attempts that have ended
	// flows has the sums of the attempts that have ended. The map does not change.
	flows observe.Flows
	gaps  stage.Histogram
}

// New returns a job for the graph. It applies the defaults of the options, validates the options
// against the graph, and opens no storage, source or sink.
func New(g *graph.Graph, o Options) (*Job, error) {
	o.ensureDefaults()
	g = o.configure(g)
	batch, err := IsBatch(g, o.RuntimeMode)
	errs := []error{err}
	if batch {
		Chunk(&o.Checkpoint)
	} else {
		errs = append(errs, g.ValidateStreaming())
	}
	o.Checkpoint.EnsureDefaults()
	if o.Storage == nil || o.Checkpoint.Dir != "" {
		errs = append(errs, o.Checkpoint.Validate())
	}
	o.Restart = checkpoint.DefaultRestart(o.Restart, o.Checkpoint.Interval > 0)
	errs = append(errs, o.Restart.Validate(), checkSinks(g, o.Checkpoint), checkStandby(o), checkFailover(o.Failover),
		o.resolveBackend(o.budgetLimit(memory.Limit(), memory.HardLimit())))
	plan, err := g.Plan(o.Parallelism, o.MaxParallelism)
	if err == nil && o.CheckWire {
		err = checkWireTypes(g, o)
	}
	errs = append(errs, err)
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	opener, err := normalizeLocations(&o)
	if err != nil {
		return nil, err
	}
	j := &Job{graph: g, opts: o, batch: batch, opener: opener, log: o.Logger.With("job", g.Job), process: cryptorand.Text(), now: wallMillis, phase: observe.Created, plan: plan, changed: time.Now()}
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	j.restarter = coord.NewRestarter(o.Restart, random.Float64)
	j.starts = jobcontext.NewResolvedStarts()
	j.m = newMetrics(j)
	j.health = health.NewJobMonitor(j.log, g.LogsContent())
	j.partners = observe.NewPartnerWatch(j.log)
	j.recorder = observe.NewRecorder(time.Now)
	return j, nil
}

// checkSinks returns an error for each exactly-once sink whose guarantee the checkpoint options
// cannot provide.
func checkSinks(g *graph.Graph, c checkpoint.Options) error {
	var errs []error
	for _, n := range g.Nodes {
		b, ok := n.Body.(stage.SinkFactory)
		if !ok || b.Delivery() != connector.ExactlyOnce {
			continue
		}
		switch {
		case c.Interval <= 0:
			errs = append(errs, fmt.Errorf("%s: sink %q delivers exactly once, which needs checkpoints: set execution.checkpointing.interval and execution.checkpointing.dir (--checkpoint-interval, --checkpoint-dir)", n.Site, n.ID))
		case c.Mode == checkpoint.AtLeastOnce:
			errs = append(errs, fmt.Errorf("%s: sink %q delivers exactly once, but execution.checkpointing.mode is at-least-once: use exactly-once mode or another delivery", n.Site, n.ID))
		}
	}
	return errors.Join(errs...)
}

// Run runs the job and blocks until it ends. It returns nil if the job has finished or was
// suspended, the cause of ctx if ctx ended, and otherwise the error with which the job failed
// permanently.
//
// When Run returns, no goroutine of the job is left, unless the error wraps embedded.ErrStopStalled. In that
// case user code that does not return is left running, and the job keeps its memory and the lock or
// lease of its directory until that code returns.
func (j *Job) Run(ctx context.Context) error { return redact.Error(j.supervise(ctx)) }

// supervise runs the job on a goroutine of its own, and waits for the result.
func (j *Job) supervise(ctx context.Context) error {
	j.mu.Lock()
	j.started = time.Now()
	j.mu.Unlock()
	ctx = health.NewContext(j.attachRecorder(ctx), j.health)
	ctx = jobcontext.With(ctx, func(v *jobcontext.Values) { v.ScheduledRun = j.graph.ScheduledRun })
	liveread.SetEnded(j.graph, false)
	defer liveread.SetEnded(j.graph, true)
	defer j.startWatchdog()()
	result := make(chan error, 1)
	go func() {
		err := errGoexit
		defer func() { result <- err }()
		err = j.run(ctx)
	}()
	if err := j.await(ctx, result); err != nil {
		return err
	}
	return j.reportInterruption()
}

// run is Run without the stop timeout.
func (j *Job) run(ctx context.Context) error {
	j.pool = memory.NewPool(j.opts.HeapMemory)
	defer func() {
		if n := j.pool.InUse(); n != 0 {
			j.log.Warn("state memory was not given back", "bytes", n)
		}
		if err := j.pool.Close(); err != nil {
			j.log.Warn("could not release state memory", "error", err)
		}
	}()
	defer j.end()
	defer j.removing.Wait()
	defer j.closeStorages()
	defer j.stopCleanup()
	defer j.closeCopy()
	if j.opts.Standby {
		j.waiting.Store(true)
		// This fails if the running job uses the same registry. The standby then registers when it starts.
		_ = j.m.register(j.opts.Registerer)
	}
	blobs, unlock, err := j.openStorage(ctx)
	j.stopWatchingLeader()
	if err == nil {
		defer unlock()
		j.waiting.Store(false)
		if err := j.m.register(j.opts.Registerer); err != nil {
			j.log.Warn("could not register metrics", "error", err)
		}
		err = j.runAttempts(ctx, blobs)
	}
	switch {
	case errors.Is(err, errSuspended):
		j.log.Info("the standby is ending without having started the job")
		j.markStopped()
		j.event(Event{Kind: Suspended})
		j.setPhase(observe.Finished, nil)
		return nil
	case errors.Is(err, recovery.ErrFinished):
		j.setPhase(observe.Finished, nil)
		return err
	case err == nil:
		j.setPhase(observe.Finished, nil)
	case ctx.Err() != nil:
		if errors.Is(err, ctx.Err()) {
			err = context.Cause(ctx)
		}
		j.setPhase(observe.Canceled, err)
	default:
		j.setPhase(observe.Failed, err)
	}
	return err
}

func (j *Job) end() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ended = true
}

// hasEnded reports whether Run has returned or is about to.
func (j *Job) hasEnded() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.ended
}

// runAttempts runs one attempt after another until the job ends or fails permanently.
func (j *Job) runAttempts(ctx context.Context, blobs storage.Blobs) error {
	opts, last := j.opts, int64(0)
	for {
		j.removing.Wait() // The restore may need the space.
		j.setPhase(observe.Starting, nil)
		begin := time.Now()
		a := newAttempt(j, opts, blobs, last)
		err := j.attempt(ctx, a)
		switch stalled, fenced := j.stallError(), j.fenceError(); {
		case err != nil && stalled != nil:
			return stalled
		case err != nil && fenced != nil && ctx.Err() == nil:
			return fenced
		case errors.Is(err, errSuspended):
			j.reportSuspended(a, err)
			return nil
		case errors.Is(err, recovery.ErrFinished) && j.Status().Restarts > 0:
			// An earlier attempt of this process finished the job, and only the storage's reply was
			// lost.
			j.event(Event{Kind: Finished, Attempt: a.number()})
			return nil
		case err == nil || ctx.Err() != nil || recovery.Fatal(err):
			return err
		}
		if a.master.Attempt() != nil {
			// The ledger has recorded the restore request, so it must not be applied again.
			opts.RestorePath = ""
			opts.Rewind = false
			opts.Fresh = false
			last = a.number()
		}
		j.event(Event{Kind: Failed, Attempt: a.number(), Err: err})
		d, ok := j.restartAfter(begin)
		if !ok {
			return err
		}
		if j.isSuspended() {
			j.log.Warn("the job failed while it was stopping; the same command resumes from the last completed checkpoint", "attempt", a.number(), "error", err)
			j.markStopped()
			j.event(Event{Kind: Suspended, Attempt: a.number(), Err: err})
			return nil
		}
		j.log.Warn("attempt failed, restarting", "attempt", a.number(), "delay", d, "error", err)
		j.setPhase(observe.Restarting, err)
		suspended := j.pauseOrSuspend(ctx, d)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if suspended || j.fenceError() != nil {
			continue
		}
		j.restarted()
		j.event(Event{Kind: Restarting, Attempt: a.number()})
	}
}

// restartAfter reports a failure to the restart strategy and returns the delay before the restart.
// begin is when the failed attempt or region began to run. The result is false if no restart is
// allowed.
func (j *Job) restartAfter(begin time.Time) (time.Duration, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if begin.Before(j.lastRestart) {
		begin = j.lastRestart // a region has failed since
	}
	return j.restarter.Failure(begin, time.Now())
}

// restarted counts a restart.
func (j *Job) restarted() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.restarts++
	j.lastRestart = time.Now()
}

// errSuspended ends a suspended attempt that cannot take a final snapshot, because it has not begun
// to run or has a region that is waiting to restart.
var errSuspended = coord.ErrSuspended

// reportSuspended reports an attempt that has ended with errSuspended. It names the failure of a region that was down,
// because a region reports its failure only if its tasks end before the attempt does.
func (j *Job) reportSuspended(a *attempt, err error) {
	log := j.log
	e := Event{Kind: Suspended, Attempt: a.number()}
	if down, ok := errors.AsType[*coord.RegionDownError](err); ok {
		e.Err = down.Failure
		log = log.With("error", down.Failure)
	}
	if recorded := a.master.Attempt(); recorded != nil && recorded.Borrowed() && a.completedNothing() {
		log = log.With("advice", "keep the snapshot that the job was restoring, because the job has taken none since")
	}
	log.Warn("suspended while part of the job was not running: the same command resumes from the last checkpoint")
	j.markStopped()
	j.event(e)
}

// completedNothing reports whether an attempt has completed no snapshot.
func (a *attempt) completedNothing() bool {
	return a.coordinator == nil || a.coordinator.Status().Completed == 0
}

// onInterrupt makes Suspend and fence call interrupt until an attempt runs. It returns an error if
// either has already been called.
func (j *Job) onInterrupt(interrupt func()) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.endStart = interrupt
	if j.suspended {
		return errSuspended
	}
	return j.fenced
}

// attempt runs a unless the job is suspended or fenced. Either interrupts a until its tasks run.
func (j *Job) attempt(parent context.Context, a *attempt) error {
	starting, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	if err := j.onInterrupt(func() { cancel(errSuspended) }); err != nil {
		return err
	}
	j.recorder.AttemptBegan()
	err := a.run(parent, starting)
	j.caughtUp.Store(err == nil && a.caughtUp.Load())
	j.checkPartners()
	j.endAttempt(a)
	failure := err
	if parent.Err() != nil || errors.Is(err, errSuspended) || errors.Is(err, recovery.ErrFinished) {
		failure = nil
	}
	j.recorder.AttemptEnded(a.number(), redact.Error(failure))
	return err
}

// pauseOrSuspend waits until d has passed, ctx ends or the job is suspended or fenced. It reports
// whether the job is suspended.
func (j *Job) pauseOrSuspend(ctx context.Context, d time.Duration) (suspended bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if j.onInterrupt(cancel) == nil {
		backoff.Sleep(ctx, d)
	}
	return j.isSuspended()
}

func (j *Job) isSuspended() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.suspended
}

func (j *Job) event(e Event) {
	e.Time, e.Err = time.Now(), redact.Error(e.Err)
	j.opts.OnEvent(e)
}

func (j *Job) setPhase(p observe.Phase, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if p == observe.Finished && j.stopped {
		p = observe.Suspended
	}
	j.phase = p
	j.failure = redact.Error(err)
	j.changed = time.Now()
}

// markStopped records that the job ends before the end of its input.
func (j *Job) markStopped() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stopped = true
}

// begin makes a the running attempt.
func (j *Job) begin(a *attempt) {
	j.mu.Lock()
	j.current = a
	j.plan = a.master.Plan()
	j.phase = observe.Running
	j.changed = time.Now()
	j.endStart = nil
	suspend, fenced := j.suspended, j.fenced
	j.mu.Unlock()
	if fenced != nil {
		a.fail(fenced)
	}
	if suspend {
		a.coordinator.Suspend()
	}
}

// endAttempt adds the counts of an attempt that has ended to the job's totals, and clears the
// current attempt.
func (j *Job) endAttempt(a *attempt) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if w := a.wiring.Load(); w != nil {
		j.done.add(a.counts())
		j.flows = j.flows.Plus(observe.NodesOf(j.plan), w.metrics)
		for _, u := range w.utilization {
			j.gaps.AddAll(&u.Gaps)
		}
	}
	j.current = nil
}

// Suspend stops the job with a final snapshot from which the same command resumes: the sources
// stop, the snapshot is taken, the sinks commit, and Run returns nil. Without checkpoints the job
// just stops. Suspend does not block, and may be called from any goroutine and more than once.
// Options.StopTimeout limits how long the stop may go without progress. A job that is still restoring
// its state 2 s after the call ends without a snapshot; see [Job.SuspendAfterRestore].
func (j *Job) Suspend() { j.suspend((*coord.Coordinator).Suspend) }

// SuspendAfterRestore is like [Job.Suspend], but a job that is loading the state of Options.RestorePath, or of another
// snapshot outside its checkpoint directory, finishes that and takes its final snapshot. Use it if the program deletes
// the restored snapshot afterwards. A call of Suspend ends the wait.
func (j *Job) SuspendAfterRestore() { j.suspend((*coord.Coordinator).SuspendAfterRestore) }

// suspend passes a request to the running attempt, or else interrupts the start.
func (j *Job) suspend(request func(*coord.Coordinator)) {
	j.mu.Lock()
	j.suspended = true
	a, endStart := j.current, j.endStart
	j.mu.Unlock()
	switch {
	case a != nil:
		request(a.coordinator)
	case endStart != nil:
		endStart()
	}
}

func wallMillis() int64 { return time.Now().UnixMilli() }

func hostname() string {
	h, err := os.Hostname()
	if err != nil {
		return "unknown"
	}
	return h
}
