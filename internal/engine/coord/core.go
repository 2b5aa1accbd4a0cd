package coord

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// CoreOptions configures a Core. Times are in milliseconds.
type CoreOptions struct {
	// Off is for a job without a checkpoint directory, which takes only savepoints. Such a job has no exactly-once
	// sink. If another sink has committables, the checkpoint that follows a savepoint commits them as usual; the host
	// keeps that checkpoint and the ledger in memory.
	Off                         bool
	Interval, MinPause, Timeout int64
	MaxConcurrent               int
	TolerableFailures           int
	Retained                    int
	Retention                   checkpoint.Retention
	AtLeastOnce                 bool
	// RepeatsRows is as in Config.
	RepeatsRows bool
	// SavepointDir is the default parent directory of savepoints.
	SavepointDir string
	// NextID is the id of the first snapshot.
	NextID int64
	// Owned are completed checkpoints of earlier attempts that retention may
	// delete, ascending. Their commits are resolved.
	Owned []int64
	// OwnedTimes has the times at which checkpoints of Owned were triggered.
	OwnedTimes map[int64]int64
	// RetainedAge is the age from which a checkpoint is not retained beside a later one, or 0 for no limit.
	RetainedAge int64
	// Seed chooses the moment of the first periodic checkpoint.
	Seed uint64
	// Recovery is as in Config.
	Recovery int64
}

const (
	// maxUncommitted is the number of completed but uncommitted checkpoints at which periodic
	// checkpoints pause. Each snapshot lists all their committables, and a stop must wait for all their commits.
	maxUncommitted = 16
	// retryPause is the delay in ms before a failed snapshot is retried.
	retryPause = 1000
)

// Core decides when snapshots are triggered, completed, committed and deleted. It is a pure state
// machine without a clock, I/O or goroutines. It is not safe for concurrent use.
type Core struct {
	opt CoreOptions
	now int64
	out []Action

	tasks   map[stage.TaskID]bool // true once ended
	running int                   // tasks not ended
	started bool
	ended   bool // Fail or Finish was returned

	openings openings

	next    int64
	pending []*pending // ascending by id
	// publishing is the pending snapshot whose Publish is in progress.
	publishing *pending

	// completed are the checkpoints that retention counts, ascending.
	completed []int64
	// triggered has the times at which they were triggered, as far as they are known.
	triggered map[int64]int64
	// orphans are fully acknowledged checkpoints whose Publish failed, so their _metadata may
	// exist. The next completion deletes them.
	orphans []int64
	// uncommitted are the completed checkpoints that await their commits, ascending.
	uncommitted []int64
	// paces has the sinks whose commits add up, by id.
	paces map[string]commitPace
	// committed is the checkpoint up to which all commits have returned.
	committed int64
	// reusable is the last NotifyCommitted.
	reusable int64
	swept    bool

	due, pauseUntil, retryAt int64
	// listingDue is the time from which a periodic checkpoint checks the shared files again.
	listingDue int64
	failures   int
	timer      int64

	// wanted is the lowest id of a checkpoint that satisfies the last Wanted, or 0. wantedAt delays the
	// next try after such a checkpoint was aborted.
	wanted, wantedAt int64
	// early and earlyRetryAt are the same for a Wanted with Early.
	early, earlyRetryAt int64
	// wantedSince is the time of the first Wanted among those that wait for the same trigger.
	wantedSince int64
	// queue holds tokens that wait for a checkpoint to be triggered.
	queue []int64
	// unmarked are published savepoints that await the commits of a later
	// checkpoint, ascending.
	unmarked []*pending
	stop     *stopping
	// draining is the stop that begins once the drained sources and all downstream tasks have
	// ended. It is nil if no drain was requested.
	draining *stopping
	cancel   cancelPhase
	// suspended is true once a job without checkpoints has been asked to suspend.
	suspended bool

	// down holds the tasks of failed regions. stopped holds the regions whose tasks have ended and
	// that await their RestoreRegion.
	down    map[stage.TaskID]bool
	stopped []Region
	// regionFailures holds the failure of each region that is down, oldest first.
	regionFailures []RegionFailed
	// held are requests that wait until no region is down.
	held []Requested
	// latest is the newest checkpoint that the attempt has completed.
	latest int64
}

// pending is a snapshot that is not yet published.
type pending struct {
	id        int64
	kind      snapshot.Kind
	stop      bool
	native    bool
	early     bool
	path      string
	tokens    []int64
	triggered int64
	waiting   map[stage.TaskID]bool
	deletes   []int64
	// reusable is Core.committed at the time of publishing. The snapshot lists no committable of a
	// checkpoint up to that id.
	reusable int64
	marking  bool
	// skipsListing is true if the tasks need not check that the shared files still exist.
	skipsListing bool
}

func (p *pending) plainSavepoint() bool { return p.kind == snapshot.Savepoint && !p.stop }

// NewCore returns a core that waits for Started.
func NewCore(o CoreOptions) *Core {
	triggered := map[int64]int64{}
	maps.Copy(triggered, o.OwnedTimes)
	return &Core{
		triggered: triggered,
		opt:       o, next: max(o.NextID, 1), completed: slices.Clone(o.Owned), paces: map[string]commitPace{},
		tasks: map[stage.TaskID]bool{}, down: map[stage.TaskID]bool{},
		openings: openings{last: map[stage.TaskID]Opening{}},
	}
}

// Step handles an event and returns the actions that the caller must perform, in order. now is in
// ms and must never decrease.
func (c *Core) Step(now int64, ev Event) []Action {
	c.now, c.out = now, nil
	if c.ended {
		if r, ok := ev.(Requested); ok {
			c.do(Reply{Token: r.Token, Err: ErrEnded})
		}
		return c.out
	}
	c.handle(ev)
	c.advance()
	return c.out
}

func (c *Core) do(a Action) { c.out = append(c.out, a) }

func (c *Core) handle(ev Event) {
	switch e := ev.(type) {
	case Started:
		c.onStarted(e)
	case Opening:
		c.onOpening(e)
	case Requested:
		c.onRequested(e)
	case Wanted:
		c.onWanted(e)
	case Acked:
		if p := c.find(e.ID); p != nil {
			delete(p.waiting, e.Task)
		}
	case Declined:
		c.onDeclined(e)
	case Withdrawn:
		if p := c.find(e.ID); p != nil {
			c.abort(p, ErrWithdrawn, true)
		}
	case EnumeratorFailed:
		if c.find(e.ID) != nil {
			c.fail(fmt.Errorf("snapshot %d: %w", e.ID, e.Err))
		}
	case Published:
		c.onPublished(e)
	case Recorded:
		c.onRecorded(e)
	case Marked:
		c.onMarked(e)
	case SinkPrepared:
		c.onSinkPrepared(e)
	case SinkCommitted:
		c.onSinkCommitted(e)
	case CommittedUpTo:
		c.onCommitted(e)
	case CommitFailed:
		c.fail(e.Err)
	case Ended:
		c.onEnded(e)
	case Cancel:
		c.onCancel()
	case Interrupted:
		c.fail(interruptedBy(e.Err))
	case RegionFailed:
		c.onRegionFailed(e)
	case RegionStopped:
		c.stopped = append(c.stopped, e.Region)
	case RegionRestarted:
		c.onRegionRestarted(e)
	}
}

// advance runs the steps that the last event or the current time has made possible. expire precedes trigger, because
// an expired checkpoint frees its slot. setTimer is last, because the other steps change what is due next.
func (c *Core) advance() {
	for _, step := range []func(){c.abandonRestore, c.expire, c.publishNext, c.restoreRegions, c.trigger,
		c.finishCancel, c.finishWithoutSnapshot, c.setTimer} {
		if c.ended {
			return
		}
		step()
	}
}

func (c *Core) onStarted(e Started) {
	c.started = true
	for _, t := range e.Tasks {
		c.tasks[t] = false
	}
	c.running = len(c.tasks)
	if c.opt.Interval > 0 {
		c.due = c.now + c.opt.MinPause + int64(mix(c.opt.Seed)%uint64(max(c.opt.Interval-c.opt.MinPause, 0)+1))
	}
}

// mix is the finalizer of splitmix64.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (c *Core) onRequested(r Requested) {
	if r.Kind == snapshot.Savepoint && r.Path == "" {
		r.Path = c.opt.SavepointDir
	}
	c.next = max(c.next, r.MinID)
	suspend := r.Stop && r.Kind == snapshot.Final
	switch {
	case c.cancel != notCanceled:
		c.do(Reply{Token: r.Token, Err: ErrCanceled})
	case c.opt.Off && suspend:
		c.do(Reply{Token: r.Token})
		c.suspended = true
	case c.opt.Off && r.Kind != snapshot.Savepoint:
		c.do(Reply{Token: r.Token, Err: ErrOff})
	case !c.started:
		c.do(Reply{Token: r.Token, Err: ErrNotRunning})
	case len(c.down) > 0:
		c.hold(r)
	case c.stop != nil && suspend && c.stop.kind == snapshot.Final:
		c.stop.tokens = append(c.stop.tokens, r.Token)
		c.stop.awaitsRestore = c.stop.awaitsRestore && r.AwaitRestore
	case c.stop != nil || c.draining != nil || c.endsWithoutSnapshot():
		c.do(Reply{Token: r.Token, Err: ErrStopping})
	case r.Kind == snapshot.Savepoint && r.Path == "":
		c.do(Reply{Token: r.Token, Err: ErrNoSavepointDir})
	case r.Stop && r.Drain:
		c.beginDrain(&stopping{kind: r.Kind, barrier: true, native: r.Native, path: r.Path, outcome: recovery.Finished, tokens: []int64{r.Token}})
	case r.Stop:
		c.beginStop(&stopping{
			kind: r.Kind, barrier: true, native: r.Native, path: r.Path, outcome: recovery.Stopped, tokens: []int64{r.Token},
			awaitsRestore: r.AwaitRestore,
		})
	case r.Kind == snapshot.Savepoint:
		c.send(&pending{kind: r.Kind, native: r.Native, path: r.Path, tokens: []int64{r.Token}})
	default:
		c.queue = append(c.queue, r.Token)
	}
}

func (c *Core) onWanted(e Wanted) {
	if e.Early {
		c.early = c.next
		return
	}
	if !c.wantedAwaitsTrigger() { // A later request must not prolong the wait of an earlier one.
		c.wantedSince = c.now
	}
	c.wanted = c.next
}

func (c *Core) onDeclined(e Declined) {
	p := c.find(e.ID)
	if p == nil || !p.waiting[e.Task] {
		return
	}
	reason := fmt.Errorf("declined by %s: %w", taskName(e.Task), e.Err)
	if errors.Is(reason, ErrCarrierGone) {
		c.abort(p, reason, true)
		return
	}
	c.failed(p, reason, true)
}

func (c *Core) onEnded(e Ended) {
	if ended, known := c.tasks[e.Task]; !known || ended || c.down[e.Task] {
		return
	}
	c.tasks[e.Task] = true
	c.running--
	switch {
	case c.running > 0 || c.stop != nil || c.cancel != notCanceled:
	case c.draining != nil:
		c.beginStop(c.draining)
		c.draining = nil
	case !c.opt.Off:
		c.beginStop(&stopping{kind: snapshot.Final, outcome: recovery.Finished})
	}
}

func (c *Core) find(id int64) *pending {
	for _, p := range c.pending {
		if p.id == id {
			return p
		}
	}
	return nil
}

func (c *Core) remove(p *pending) {
	c.pending = slices.DeleteFunc(c.pending, func(q *pending) bool { return q == p })
}

func (c *Core) reply(tokens []int64, id int64, err error) {
	for _, t := range tokens {
		c.do(Reply{Token: t, ID: id, Err: err})
	}
}

// fail ends the attempt.
func (c *Core) fail(err error) {
	if c.ended {
		return
	}
	// The user must learn that the snapshot of a failed stop exists. A fenced attempt cannot promise that a restart
	// commits it, because the newer attempt may have superseded it.
	if s := c.stop; s.isDurable() && s.barrier && !errors.Is(err, recovery.ErrFenced) {
		err = &recovery.UncommittedError{ID: s.snapshot.id, Path: s.snapshot.path, Err: err}
	}
	c.replyAll(err)
	c.do(Fail{err})
	c.ended = true
}

func (c *Core) finish(o recovery.Outcome) {
	c.replyAll(ErrEnded)
	c.do(Finish{o})
	c.ended = true
}

func (c *Core) replyHeld(err error) {
	for _, r := range c.held {
		c.do(Reply{Token: r.Token, Err: err})
	}
	c.held = nil
}

// replyAll answers all outstanding requests with err.
func (c *Core) replyAll(err error) {
	c.reply(c.queue, 0, err)
	for _, p := range c.pending {
		c.reply(p.tokens, 0, err)
	}
	for _, p := range c.unmarked {
		c.reply(p.tokens, 0, &recovery.UncommittedError{ID: p.id, Path: p.path, Err: err})
	}
	for _, s := range []*stopping{c.stop, c.draining} {
		if s != nil {
			c.reply(s.tokens, 0, err)
		}
	}
	c.replyHeld(err)
	c.queue = nil
	c.pending = nil
	c.unmarked = nil
	c.stop = nil
	c.draining = nil
}
