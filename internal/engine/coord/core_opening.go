package coord

// This file is the Core's handling of tasks that have not opened yet. Snapshots are triggered regardless, so the
// checkpoint timeout also detects a hang. That timeout begins again whenever any task's restore makes progress,
// because tasks take turns.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// suspendGrace is how long, in ms, a suspend waits for a restore. A job with little state thus gets its final
// snapshot even if it is stopped just after its start.
const suspendGrace = 2000

// A checkpoint that is brought forward leaves the open tasks 1/firstOutputShare of the interval to produce output.
// Without any, the first commit would come a whole interval later.
const firstOutputShare = 10

var (
	errRestoreHangs = errors.New("the restore of its state makes no progress")
	errOpenHangs    = errors.New("its Open has not returned")
)

// Opening reports how far a task has opened its operators. A task sends it when a field has changed.
type Opening struct {
	Task stage.TaskID
	// Operator is the operator that is being opened. It is empty in the last report, when all are open.
	Operator string `json:",omitzero"`
	// Restoring is true while that operator reads its keyed state, or waits for its turn.
	Restoring bool `json:",omitzero"`
	// Unrestored is true until all operators of the task have read their keyed state.
	Unrestored bool `json:",omitzero"`
	// Done and Total estimate the stored bytes of that state. Steps grows with any progress of the restore.
	Done, Total, Steps int64 `json:",omitzero"`
}

// NotifyRestored announces that all tasks have read their keyed state. It occurs at most once in an attempt.
type NotifyRestored struct{}

func (e Opening) String() string {
	return fmt.Sprintf("opening %s at %q after %d steps", taskName(e.Task), e.Operator, e.Steps)
}
func (NotifyRestored) String() string { return "notify restored" }

// openings holds the last report of each task.
type openings struct {
	last map[stage.TaskID]Opening
	// done and total are sums over last. restoring, restored and open count its tasks.
	done, total               int64
	restoring, restored, open int64
	// progressed is the time of the last progress.
	progressed int64
	notified   bool
}

// count adds a report to the sums, or with the sign -1 removes it.
func (o *openings) count(e Opening, sign int64) {
	o.done += sign * e.Done
	o.total += sign * e.Total
	if e.Restoring {
		o.restoring += sign
	}
	if !e.Unrestored {
		o.restored += sign
	}
	if e.Operator == "" {
		o.open += sign
	}
}

func (o *openings) forget(t stage.TaskID) {
	if e, ok := o.last[t]; ok {
		o.count(e, -1)
		delete(o.last, t)
	}
}

func (c *Core) onOpening(e Opening) {
	if c.down[e.Task] {
		return
	}
	o := &c.openings
	if e.Steps > o.last[e.Task].Steps {
		o.progressed = c.now
	}
	o.forget(e.Task)
	o.last[e.Task] = e
	o.count(e, 1)
	if !o.notified && o.restored == int64(len(c.tasks)) {
		o.notified = true
		c.do(NotifyRestored{})
	}
	if o.open == int64(len(c.tasks)) {
		c.advanceFirstCheckpoint()
	}
}

// advanceFirstCheckpoint deducts the time of the recovery from the wait for the first checkpoint, because the output
// has already paused for that long. It saves about 0.8 of the 4 s of "kill" in bench/runtime/downtime. All tasks must be open,
// or a slow Open would reach the checkpoint timeout sooner.
func (c *Core) advanceFirstCheckpoint() {
	if c.next > max(c.opt.NextID, 1) {
		return
	}
	earliest := c.now + max(c.opt.Interval/firstOutputShare, c.opt.MinPause)
	c.due = min(c.due, max(c.due-c.opt.Recovery, earliest))
}

// deadline returns the time at which a snapshot expires.
func (c *Core) deadline(p *pending) int64 {
	return max(p.triggered, c.openings.progressed) + c.opt.Timeout
}

// hang returns the cause of a timeout while tasks have not opened, and otherwise nil.
func (c *Core) hang() error {
	restoring := c.openings.restoring > 0
	var tasks []stage.TaskID
	for t, e := range c.openings.last {
		if e.Operator != "" && e.Restoring == restoring {
			tasks = append(tasks, t)
		}
	}
	if len(tasks) == 0 {
		return nil
	}
	operator := c.openings.last[slices.MinFunc(tasks, compareTasks)].Operator
	cause := errOpenHangs
	if restoring {
		cause = errRestoreHangs
	}
	return fmt.Errorf("operator %q: %w (%s)", operator, cause, DescribeTasks(tasks))
}

// abandonAt returns the time at which a suspend ends the attempt without a snapshot. ok is false unless a suspend waits
// for a restore. A stop with a savepoint needs the state, so it waits to the end. So does a suspend with
// AwaitRestore, and one during the restart of a region, because the other regions have output to commit.
func (c *Core) abandonAt() (at int64, ok bool) {
	s := c.stop
	isPlainSuspend := s != nil && s.kind == snapshot.Final && !s.awaitsRestore
	inFirstRestore := c.openings.restoring != 0 && !c.openings.notified
	if !isPlainSuspend || !inFirstRestore {
		return 0, false
	}
	return s.began + suspendGrace, true
}

func (c *Core) abandonRestore() {
	if at, ok := c.abandonAt(); ok && c.now >= at {
		c.fail(ErrSuspended)
	}
}
