package coord

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// stopping is the state of a job that is ending. The steps are in this order:
//
//  1. The final snapshot.
//  2. The stopping record. Recovery finds a savepoint only through this record. If the commits came first, a crash
//     would restore the checkpoint before the savepoint, and repeat their output.
//  3. The commits. After a crash, recovery restores the final snapshot and repeats them.
//  4. The commit marker, which proves the commits to a job that does not have this ledger.
//  5. The stopped record. It is last, because recovery neither commits nor marks a snapshot that this record names.
type stopping struct {
	kind snapshot.Kind
	// barrier is true if the sources must stop at the barrier. It is false at the end of input,
	// when they have already stopped.
	barrier bool
	native  bool
	path    string
	outcome recovery.Outcome
	tokens  []int64
	phase   stopPhase
	// snapshot is the final snapshot. It is nil in phase stopWanted.
	snapshot *pending
	failures int
	began    int64
	// awaitsRestore is true if all requests for the stop have AwaitRestore.
	awaitsRestore bool
}

// suspendTries limits the tries of a suspend's snapshot, however many failures the job tolerates.
// The user is waiting for the job to end, and without the snapshot the job can still resume from
// its last checkpoint.
const suspendTries = 3

// failed counts a failed final snapshot and reports whether that was the last try.
func (s *stopping) failed() bool {
	s.failures++
	return s.failures >= suspendTries
}

type stopPhase int

const (
	stopWanted stopPhase = iota
	stopPending
	stopRecording
	stopCommitting
	stopMarking
	stopRecorded
)

// isDurable reports whether the final snapshot is published. s may be nil.
func (s *stopping) isDurable() bool { return s != nil && s.phase >= stopRecording }

// isEnding reports whether a stop, a drain or a cancel has begun.
func (c *Core) isEnding() bool { return c.stop != nil || c.draining != nil || c.cancel != notCanceled }

func (c *Core) beginStop(s *stopping) {
	c.stop = s
	s.began = c.now
	c.retryAt = c.now
	c.reply(c.queue, 0, ErrStopping)
	c.queue = nil
}

// beginDrain ends the input. No checkpoint is triggered until the final snapshot, because the
// output of the drain must not be committed if the drain fails.
func (c *Core) beginDrain(s *stopping) {
	c.draining = s
	c.reply(c.queue, 0, ErrStopping)
	c.queue = nil
	c.do(Drain{})
}

func (c *Core) triggerStop() {
	s := c.stop
	if s.phase != stopWanted || c.now < c.retryAt {
		return
	}
	s.phase = stopPending
	s.snapshot = &pending{kind: s.kind, stop: s.barrier, native: s.native, path: s.path}
	c.send(s.snapshot)
}

// endsWithoutSnapshot reports whether a job without checkpoints is suspended or has reached the end of its input.
func (c *Core) endsWithoutSnapshot() bool {
	inputEnded := len(c.tasks) > 0 && c.running == 0
	return c.opt.Off && (c.suspended || inputEnded)
}

// finishWithoutSnapshot ends such a job once its savepoints are done, because they hold the only copy of its state.
func (c *Core) finishWithoutSnapshot() {
	switch {
	case !c.endsWithoutSnapshot() || c.cancel != notCanceled:
	case c.stop != nil || c.draining != nil:
	case len(c.pending) > 0 || len(c.unmarked) > 0:
	case c.suspended:
		c.finish(recovery.Stopped)
	default:
		c.finish(recovery.Finished)
	}
}

type cancelPhase int

const (
	notCanceled cancelPhase = iota
	// cancelCommitting waits for a Publish in progress and for commits.
	cancelCommitting
	// cancelRecording waits for the record of the deletion.
	cancelRecording
)

// onCancel aborts the unpublished snapshots. It does nothing if the final snapshot is already
// durable, because the job is then about to end.
func (c *Core) onCancel() {
	if c.cancel != notCanceled || c.stop.isDurable() {
		return
	}
	c.cancel = cancelCommitting
	for _, s := range []*stopping{c.stop, c.draining} {
		if s != nil {
			c.reply(s.tokens, 0, ErrCanceled)
		}
	}
	c.stop, c.draining = nil, nil
	c.reply(c.queue, 0, ErrCanceled)
	c.queue = nil
	c.replyHeld(ErrCanceled)
	for _, p := range slices.Clone(c.pending) {
		// The _metadata of a Publish in progress may be durable already, so its files must not be discarded.
		if p != c.publishing {
			c.abort(p, ErrCanceled, true)
		}
	}
}

// finishCancel ends a canceled job once all completed checkpoints are committed. If the checkpoints
// are to be deleted, it first records that in the ledger, so that a restart does not silently start
// from scratch.
func (c *Core) finishCancel() {
	if c.cancel != cancelCommitting || c.publishing != nil || len(c.uncommitted) > 0 {
		return
	}
	if c.opt.Off || c.opt.Retention == checkpoint.RetainAlways || len(c.completed) == 0 {
		c.finish(recovery.Canceled)
		return
	}
	c.cancel = cancelRecording
	c.do(Append{Kind: recovery.StoppedRecord, ID: c.newestOwn(), Outcome: recovery.Canceled})
}

// newestOwn returns the newest checkpoint that this attempt completed, or 0. The stopped record
// names it, so that the ledger still shows how far output was published after the checkpoint is
// deleted.
func (c *Core) newestOwn() int64 {
	if newest := c.completed[len(c.completed)-1]; newest >= c.opt.NextID {
		return newest
	}
	return 0
}

func (c *Core) canceled(err error) {
	if err != nil {
		c.fail(err)
		return
	}
	c.deleteAll()
	c.finish(recovery.Canceled)
}

// deleteAll deletes the checkpoints of a job that has ended.
func (c *Core) deleteAll() {
	c.do(Delete{slices.Concat(c.completed, c.orphans)})
	c.do(Sweep{Own: true})
}
