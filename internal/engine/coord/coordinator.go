package coord

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Coordinator takes the snapshots of one attempt by driving a Core. All methods except Run and
// DiscardUnfinished may be called from any goroutine, before, during and after Run. Of these, only
// Trigger and RegionStopped block.
type Coordinator struct {
	cfg Config

	// wake is signaled when inbox is not empty.
	wake chan struct{}
	// done is closed when Run has ended.
	done     chan struct{}
	restored chan struct{}
	// driver belongs to the goroutine of Run.
	driver *driver
	// failure is the result of Run. It may be read once done is closed.
	failure error
	// commitSteps counts the reports of progress from running commits.
	commitSteps atomic.Int64
	// freeID is the last result of findFreeID, at which its next search begins.
	freeID atomic.Int64

	mu struct {
		sync.Mutex
		// inbox holds the functions that the goroutine of Run executes next.
		inbox []func(*driver)
		// acks are the acknowledgements that the driver has not taken yet.
		acks    []Ack
		status  Status
		targets map[int64]target
		// core is nil before Run. The driver changes it only while it holds the lock, so that Status may read it.
		core *Core
		// uncommitted holds, for each sink whose commit is running, when its oldest checkpoint was completed.
		uncommitted map[string]time.Time
		// savepoints are the storages that savepoints are written to, by parent directory.
		savepoints map[string]storage.Blobs
	}
}

// New returns the coordinator of an attempt. Attempt.ResolveSinks must have succeeded before the
// coordinator runs.
func New(cfg Config) (*Coordinator, error) {
	cfg.ensureDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	c := &Coordinator{cfg: cfg, wake: make(chan struct{}, 1), done: make(chan struct{}), restored: make(chan struct{})}
	c.mu.targets = map[int64]target{}
	c.mu.uncommitted = map[string]time.Time{}
	c.mu.savepoints = map[string]storage.Blobs{}
	return c, nil
}

// Run takes checkpoints until the job ends, the attempt fails or ctx is done. It returns nil, the
// attempt's error or the cause of ctx, respectively. Call it once, when all tasks are running;
// earlier requests are queued until then. It leaves no goroutine behind.
func (c *Coordinator) Run(ctx context.Context) error {
	defer close(c.done)
	c.driver = newDriver(c)
	c.failure = c.driver.run(ctx)
	return c.failure
}

// Opening reports how far a task has opened. Its last report must precede its first Ack.
func (c *Coordinator) Opening(e Opening) { c.post(func(d *driver) { d.opening(e) }) }

// Restored returns a channel that is closed when all tasks have read their keyed state for the first time.
func (c *Coordinator) Restored() <-chan struct{} { return c.restored }

// Prepared reports the committables that a sink subtask pre-committed at barrier id. The host calls
// it in barrier order, before it starts to store the task's part, so that the committables reach
// later checkpoints even if this checkpoint fails or is slow. The Ack may repeat them but need not.
func (c *Coordinator) Prepared(t stage.TaskID, id int64, operator string, format *codec.Format, committables [][]byte) {
	c.post(func(d *driver) { d.prepared(t, id, operator, format, committables) })
}

// Ack reports that a task has stored its part of a snapshot. A task answers each of its barriers
// with exactly one Ack or Decline. Committables that were not passed to Prepared are lost if their
// Ack never arrives, or arrives after the Ack of a later barrier.
func (c *Coordinator) Ack(a Ack) {
	c.mu.Lock()
	c.mu.acks = append(c.mu.acks, a)
	c.mu.Unlock()
	c.post(func(d *driver) {
		if a, ok := c.nextAck(); ok {
			d.ack(a)
		}
	})
}

func (c *Coordinator) nextAck() (a Ack, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.mu.acks) == 0 {
		return Ack{}, false
	}
	a, c.mu.acks[0] = c.mu.acks[0], Ack{}
	c.mu.acks = c.mu.acks[1:]
	return a, true
}

// Decline reports that a task could not take or store its part of a snapshot.
func (c *Coordinator) Decline(t stage.TaskID, id int64, err error) {
	c.post(func(d *driver) { d.decline(t, id, err) })
}

// Withdraw aborts a snapshot whose barrier the host has not sent and will never send. That does not
// count as a failure.
func (c *Coordinator) Withdraw(id int64) { c.post(func(d *driver) { d.withdraw(id) }) }

// Ended reports that a task has processed all of its input. The task still takes part in
// checkpoints.
func (c *Coordinator) Ended(t stage.TaskID) { c.post(func(d *driver) { d.step(Ended{t}) }) }

// WantCheckpoint brings the next periodic checkpoint forward, until a checkpoint that is triggered after
// the call has completed. The minimum pause still applies, and so does the pace of three or more outstanding commits.
func (c *Coordinator) WantCheckpoint() { c.post(func(d *driver) { d.step(Wanted{}) }) }

// WantEarlyCheckpoint adds one checkpoint as soon as all tasks are open, if the job takes periodic checkpoints. Its
// failure is only logged.
func (c *Coordinator) WantEarlyCheckpoint() { c.post(func(d *driver) { d.step(Wanted{Early: true}) }) }

// Suspend ends the job with a final snapshot, from which a restart resumes. Run returns nil once
// the snapshot's output is committed. Suspend may be called before Run, and more than once.
func (c *Coordinator) Suspend() {
	c.post(func(d *driver) { d.step(Requested{Kind: snapshot.Final, Stop: true}) })
}

// SuspendAfterRestore is like Suspend, but does not abandon the restore of a borrowed snapshot, unless Suspend is
// called too. The caller may delete that snapshot once the job has stopped, so the job needs one of its own.
func (c *Coordinator) SuspendAfterRestore() {
	r := Requested{Kind: snapshot.Final, Stop: true, AwaitRestore: c.cfg.Attempt.Borrowed()}
	c.post(func(d *driver) { d.step(r) })
}

// Cancel ends the job without a snapshot. Run returns nil once the output of the completed
// checkpoints is committed and, if the retention setting requires it, the checkpoints are deleted.
func (c *Coordinator) Cancel() { c.post(func(d *driver) { d.step(Cancel{}) }) }

// Trigger takes a snapshot and waits for it. For a checkpoint it waits for completion. For a
// savepoint it also waits until the output is committed and the commit marker is written. With
// r.Stop it waits until the job has ended.
//
// If the request is refused, the error wraps one of this package's errors. An *UncommittedError
// means that the snapshot exists despite the error. If the attempt fails first, the error wraps
// that failure.
func (c *Coordinator) Trigger(ctx context.Context, r Request) (Result, error) {
	if r.Kind == snapshot.Savepoint {
		if r.Path == "" {
			r.Path = c.cfg.Options.SavepointDir
		}
		if err := c.openTarget(ctx, &r); err != nil {
			return Result{}, err
		}
	}
	answer := make(chan reply, 1)
	c.post(func(d *driver) { d.request(r, answer) })
	select {
	case a := <-answer:
		return a.Result, a.err
	case <-ctx.Done():
		return Result{}, context.Cause(ctx)
	case <-c.done:
	}
	select { // answered by the last step
	case a := <-answer:
		return a.Result, a.err
	default:
	}
	if c.failure == nil {
		return Result{}, ErrEnded
	}
	return Result{}, interruptedBy(c.failure)
}

type reply struct {
	Result
	err error
}

// Target returns the storage and directory for the files of snapshot id. ok is false if that
// snapshot is not in progress.
func (c *Coordinator) Target(id int64) (blobs storage.Blobs, dir string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, ok := c.mu.targets[id]
	return t.blobs, t.dir, ok
}

// Status returns the coordinator's current status.
func (c *Coordinator) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	status := c.mu.status
	status.Pending = slices.Clone(status.Pending)
	for i, n := range status.Pending {
		status.Pending[i].Stages = maps.Clone(n.Stages)
	}
	status.Stop.Steps += c.commitSteps.Load()
	status.Stop.WaitsFor = c.stopWaitsForLocked()
	return status
}

func (c *Coordinator) post(f func(*driver)) {
	c.mu.Lock()
	c.mu.inbox = append(c.mu.inbox, f)
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *Coordinator) takeInbox() []func(*driver) {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.mu.inbox
	c.mu.inbox = nil
	return taken
}
