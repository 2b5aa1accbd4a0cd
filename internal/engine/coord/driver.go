package coord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// driver performs the actions of the Core. Its fields belong to the goroutine of Run. I/O runs on
// serial queues, which post the results back.
type driver struct {
	*Coordinator
	core  *Core
	ctx   context.Context
	timer *time.Timer
	// epoch and began tie the monotonic clock to the wall clock.
	epoch int64
	began time.Time

	shares   *recovery.SharedRefs
	barriers map[int64]*barrier
	// published holds the snapshots that were passed to publish and may still need a commit marker
	// or a ledger record.
	published map[int64]*barrier
	pool      *committablePool
	sinks     map[string]*sink
	// wanted is the checkpoint up to which commits were requested.
	wanted int64
	// progressed is true once a snapshot other than an early checkpoint was passed to publish.
	progressed bool
	// swept is when the sinks last aborted the open transactions of earlier attempts.
	swept time.Time
	// records runs the writes that must stay in order: publish, append and mark. deleter runs
	// deletions.
	records, deleter *serialQueue
	queues           []*serialQueue
	tokens           map[int64]request
	lastToken        int64
	// regions holds, by region id, the channels on which stopped regions wait for their restore
	// point.
	regions map[int]chan<- int64

	// undeleted are unneeded files whose deletion the end of the attempt cut off. They
	// belong to the deleter's goroutine while that has work.
	undeleted []storedFile
	// steps and stopRequested are for StopStatus.
	steps         int64
	stopRequested bool
	// routine is true if a checkpoint has completed in this attempt, and no snapshot has failed since.
	routine bool

	ended bool
	err   error
}

type request struct {
	Request
	answer chan<- reply
}

func newDriver(c *Coordinator) *driver {
	d := &driver{
		Coordinator: c, core: c.cfg.core(), shares: c.cfg.Attempt.SharedRefs, epoch: c.cfg.Now(), began: time.Now(),
		barriers: map[int64]*barrier{}, published: map[int64]*barrier{}, pool: newCommittablePool(), sinks: map[string]*sink{}, tokens: map[int64]request{},
		regions: map[int]chan<- int64{},
	}
	d.swept = d.began // recovery has just swept the sinks
	if d.shares == nil {
		d.shares = recovery.NewSharedRefs(c.cfg.Attempt.Number, 0)
	}
	d.records, d.deleter = d.newQueue(), d.newQueue()
	for op, committer := range c.cfg.Committers {
		d.sinks[op] = &sink{committer: committer, queue: d.newQueue()}
	}
	return d
}

func (d *driver) newQueue() *serialQueue {
	w := &serialQueue{}
	d.queues = append(d.queues, w)
	return w
}

func (d *driver) run(parent context.Context) error {
	ctx, cancel := context.WithCancel(parent)
	defer d.waitForQueues()
	defer cancel()
	d.ctx = ctx
	defer health.EndRestore(ctx)
	d.timer = time.NewTimer(time.Hour)
	d.timer.Stop()
	defer d.timer.Stop()
	d.step(Started{d.cfg.Host.Tasks()})
	for !d.ended && parent.Err() == nil {
		select {
		case <-parent.Done():
		case <-d.timer.C:
			d.step(Tick{})
		case <-d.wake:
			for _, f := range d.takeInbox() {
				// After a task has failed, the other tasks and the workers report only that
				// their context has ended. That must not pass for the cause.
				if !d.ended && parent.Err() == nil {
					f(d)
				}
			}
		}
	}
	if !d.ended {
		d.step(Interrupted{context.Cause(parent)})
		d.err = context.Cause(parent)
	}
	if d.err == nil {
		d.waitForQueues() // deletions at the end are not cut off
		return nil
	}
	cancel()
	d.abortUnfinished(d.err)
	if d.cfg.OnFailure != nil {
		d.cfg.OnFailure(d.err)
	}
	return d.err
}

func (d *driver) waitForQueues() {
	for _, w := range d.queues {
		w.wait()
	}
}

// step passes an event to the core and performs the resulting actions. No action calls step.
func (d *driver) step(ev Event) {
	for _, a := range d.stepCore(d.now(), ev) {
		d.perform(a)
	}
	if d.core.openings.restoring == 0 {
		health.EndRestore(d.ctx)
	}
	switch ev.(type) {
	case Tick, Requested, Wanted, Opening:
	default:
		d.steps++
	}
	d.updateStatus()
}

func (d *driver) stepCore(now int64, ev Event) []Action {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.core = d.core
	return d.core.Step(now, ev)
}

// opening passes a task's report to the core, and the progress of the restore to a stop and to the job's health.
func (d *driver) opening(e Opening) {
	o := &d.core.openings
	if e.Steps > o.last[e.Task].Steps {
		d.steps++
	}
	d.step(e)
	if o.restoring > 0 {
		health.ReportRestore(d.ctx, health.LoadingState, o.done, o.total)
	}
}

// updateStatus publishes the status of the snapshots in progress. It follows each acknowledgement and each commit, so
// its cost must not depend on the number of tasks or sinks.
func (d *driver) updateStatus() {
	var pending []Notice
	for _, p := range d.core.pending {
		if b := d.barriers[p.id]; b != nil {
			pending = append(pending, b.notice(d.core.now))
		}
	}
	stop := d.stopStatus()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.status.InProgress = len(d.core.pending)
	d.mu.status.Pending = pending
	d.mu.status.Stop = stop
}

func (d *driver) perform(action Action) {
	switch a := action.(type) {
	case Trigger:
		d.trigger(a)
	case NotifyRestored:
		close(d.restored)
	case Drain:
		d.cfg.Host.Drain()
	case Publish:
		d.publish(a)
	case Append:
		d.append(a)
	case Mark:
		d.mark(a.ID)
	case Commit:
		d.commit(a.ID)
		if time.Since(d.swept) >= sweepPause {
			d.sweepSinks() // It shares a queue with the commit, which must not wait for it.
		}
	case NotifyComplete:
		d.completed(a.ID, a.Oldest)
	case NotifyCommitted:
		d.cfg.Host.Committed(a.ID)
		killpoint.Reach("complete.reusable")
	case NotifyAborted:
		d.aborted(a)
	case Discard:
		d.discard(a.ID)
	case Delete:
		d.delete(a.IDs)
	case Sweep:
		d.sweep(a)
	case SetTimer:
		d.setTimer(a.At)
	case Reply:
		d.reply(a)
	case RestoreRegion:
		d.restoreRegion(a)
	case Fail:
		d.ended, d.err = true, d.withPath(a.Err)
	case Finish:
		d.finish(a.Outcome)
	}
}

func (d *driver) setTimer(at int64) {
	d.timer.Stop()
	if at != 0 {
		d.timer.Reset(time.Duration(at-d.epoch)*time.Millisecond - time.Since(d.began))
	}
}

func (d *driver) trigger(a Trigger) {
	killpoint.Reach("snapshot.trigger")
	b := &barrier{
		Barrier: a.Barrier, target: d.target(a), missing: map[stage.TaskID]bool{}, prepared: map[sinkTask]bool{},
		acks: map[stage.TaskID]Ack{}, enumerators: map[string]enumeratorState{}, early: a.Early,
	}
	for t := range d.core.tasks {
		b.missing[t] = true
	}
	b.tasks = len(b.missing)
	d.barriers[b.ID] = b
	if b.Kind != snapshot.Savepoint {
		d.shares.Opened(b.ID)
	}
	d.mu.Lock()
	d.mu.targets[b.ID] = b.target
	d.mu.Unlock()
	d.cfg.Host.Trigger(a.Barrier, func(op string, state []byte, format codec.Format, err error) {
		d.post(func(d *driver) {
			if err != nil {
				d.step(EnumeratorFailed{b.ID, fmt.Errorf("enumerator of source %s: %w", op, err)})
				return
			}
			b.enumerators[op] = enumeratorState{state, format}
		})
	})
}

// stored returns the location of a completed checkpoint that the engine owns.
func (d *driver) stored(id int64) target {
	if l, ok := d.cfg.Attempt.Claimed[id]; ok {
		return target{blobs: l.Blobs, dir: l.Dir, path: l.Path, external: true}
	}
	return target{blobs: d.cfg.Blobs, dir: snapshot.CheckpointDir(d.cfg.Job, id)}
}

func (d *driver) target(a Trigger) target {
	id := a.Barrier.ID
	if a.Barrier.Kind != snapshot.Savepoint {
		return target{blobs: d.cfg.Blobs, dir: snapshot.CheckpointDir(d.cfg.Job, id), path: d.pathOf(id, "")}
	}
	parent, name := d.cfg.savepointDir(a.Path, id)
	d.mu.Lock()
	defer d.mu.Unlock()
	return target{blobs: d.mu.savepoints[parent], dir: name, path: d.pathOf(id, a.Path), external: true}
}

func (d *driver) prepared(t stage.TaskID, id int64, op string, format *codec.Format, committables [][]byte) {
	b := d.barriers[id]
	if b == nil || !b.missing[t] || b.prepared[sinkTask{t, op}] {
		return
	}
	b.prepared[sinkTask{t, op}] = true
	d.pool.add(op, format, id, t.Subtask, committables)
	if len(committables) > 0 && d.cfg.CommitPace != PaceNever {
		prepared := SinkPrepared{Sink: op, ID: id, Serial: isSerial(format)}
		d.post(func(d *driver) { d.step(prepared) }) // A step here could abort b under the caller.
	}
}

// ack adds a task's part to its snapshot. If the snapshot was aborted, ack keeps the committables
// and deletes the files. It ignores duplicates.
func (d *driver) ack(a Ack) {
	b := d.barriers[a.ID]
	if b == nil || !b.missing[a.Task] {
		return
	}
	for _, op := range a.Operators {
		if len(op.Committables) == 0 {
			continue
		}
		var data [][]byte
		for _, c := range op.Committables {
			data = append(data, c.Data)
		}
		d.prepared(a.Task, a.ID, op.ID, op.CommittableFormat, data)
	}
	delete(b.missing, a.Task)
	d.shares.Hold(b.dir, b.sharedOf(a))
	if b.dead {
		d.remove(b, b.filesOf(a))
		d.deleteShared(d.shares.Drop(b.dir))
		d.forget(b)
		return
	}
	b.acks[a.Task] = a
	d.mu.Lock() // The status shares the progress of the stages.
	b.progress.add(a, time.Duration(d.now()-b.Triggered)*time.Millisecond)
	d.mu.Unlock()
	if len(b.missing) == 0 {
		d.deleteShared(d.shares.Closed(b.ID))
	}
	killpoint.Reach("snapshot.ack")
	d.step(Acked{a.Task, a.ID})
}

func (d *driver) decline(t stage.TaskID, id int64, err error) {
	b := d.barriers[id]
	if b == nil || !b.missing[t] {
		return
	}
	delete(b.missing, t)
	if b.dead {
		d.forget(b)
		return
	}
	d.step(Declined{t, id, err})
}

func (d *driver) withdraw(id int64) {
	b := d.barriers[id]
	if b == nil {
		return
	}
	clear(b.missing) // no task will answer
	if b.dead {
		d.forget(b)
		return
	}
	d.step(Withdrawn{id})
}

// forget removes the target of a snapshot that has ended, and its remaining state once all tasks
// have answered.
func (d *driver) forget(b *barrier) {
	d.mu.Lock()
	delete(d.mu.targets, b.ID)
	d.mu.Unlock()
	if len(b.missing) == 0 {
		delete(d.barriers, b.ID)
	}
}

func (d *driver) completed(id, oldest int64) {
	killpoint.Reach("complete.begin")
	b := d.published[id]
	if b.Kind == snapshot.Checkpoint {
		delete(d.published, id)
	}
	d.succeeded(b)
	d.cfg.Host.CheckpointComplete(id, oldest)
	killpoint.Reach("complete.notified")
}

// now returns the time in ms since the epoch. It never decreases.
func (d *driver) now() int64 { return d.epoch + time.Since(d.began).Milliseconds() }

// succeeded counts, logs and reports a completed snapshot. Routine checkpoints are logged at debug
// level, so that they do not hide other messages.
func (d *driver) succeeded(b *barrier) {
	n := b.finalNotice(d.core.now)
	d.forget(b)
	d.mu.Lock()
	d.mu.status.Completed++
	d.mu.status.Last = &n
	d.mu.Unlock()
	level := slog.LevelInfo
	if n.Kind == snapshot.Checkpoint {
		if d.routine {
			level = slog.LevelDebug
		}
		d.routine = true
	}
	d.cfg.Logger.Log(d.ctx, level, "snapshot completed", "id", n.ID, "kind", n.Kind, "path", n.Path, "duration", n.Duration, "bytes", n.Bytes)
	d.cfg.OnEvent(n)
}

func (d *driver) aborted(a NotifyAborted) {
	b := d.barriers[a.ID]
	b.dead = true
	defer clear(b.acks) // tasks that never answer keep b itself
	defer func() { b.progress = progress{} }()
	d.deleteShared(d.shares.Closed(a.ID))
	delete(d.published, a.ID)
	d.forget(b)
	d.cfg.Host.CheckpointAborted(a.ID)
	if errors.Is(a.Reason, ErrSubsumed) || errors.Is(a.Reason, ErrCanceled) || errors.Is(a.Reason, ErrWithdrawn) {
		d.cfg.Logger.Debug("snapshot aborted", "id", a.ID, "kind", b.Kind, "reason", a.Reason)
		return
	}
	n := b.finalNotice(d.core.now)
	n.Err = a.Reason
	d.routine = false
	d.mu.Lock()
	d.mu.status.Failed++
	d.mu.Unlock()
	d.cfg.Logger.Warn("snapshot failed", "id", a.ID, "kind", b.Kind, "error", a.Reason)
	d.cfg.OnEvent(n)
}

// request passes a request on to the core, under a token.
func (d *driver) request(r Request, answer chan<- reply) {
	d.lastToken++
	d.tokens[d.lastToken] = request{r, answer}
	d.step(Requested{
		Token:  d.lastToken,
		Kind:   r.Kind,
		Stop:   r.Stop,
		Drain:  r.Drain,
		Path:   r.Path,
		Native: r.Native,
		MinID:  r.minID,
	})
}

func (d *driver) reply(a Reply) {
	r, ok := d.tokens[a.Token]
	if !ok {
		return // Suspend has no caller that waits for a reply
	}
	delete(d.tokens, a.Token)
	result := reply{err: d.withPath(a.Err)}
	if a.ID != 0 {
		result.Result = Result{ID: a.ID, Path: d.pathOf(a.ID, r.Path)}
	}
	r.answer <- result
}

// withPath replaces the parent directory in an UncommittedError with the snapshot's own path.
func (d *driver) withPath(err error) error {
	var u *recovery.UncommittedError
	if !errors.As(err, &u) {
		return err
	}
	return &recovery.UncommittedError{ID: u.ID, Path: d.pathOf(u.ID, u.Path), Err: u.Err}
}

// pathOf returns the user-facing path of a snapshot. requested is the Request.Path of a
// savepoint, or "" for a checkpoint.
func (d *driver) pathOf(id int64, requested string) string {
	if requested != "" {
		parent, name := d.cfg.savepointDir(requested, id)
		return location.Join(parent, name)
	}
	return d.cfg.Blobs.String() + "/" + snapshot.CheckpointDir(d.cfg.Job, id)
}

func (d *driver) finish(o recovery.Outcome) {
	killpoint.Reach("job.ended")
	// A request of a killed process can arrive after recovery's sweep, and no attempt may follow this one.
	if d.swept.Equal(d.began) && d.cfg.Attempt.Number > 1 && o != recovery.Canceled {
		d.sweepSinks()
	}
	d.ended = true
	d.mu.Lock()
	d.mu.status.Outcome = o
	d.mu.Unlock()
	d.cfg.Logger.Info("job ended", "outcome", o)
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
