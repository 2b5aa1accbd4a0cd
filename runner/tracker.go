package runner

import (
	"sync"
	"time"

	"github.com/weirstream/weir/runner/embedded"
)

// jobState is the state of a job, as the progress output and /readyz report it.
type jobState string

const (
	standingBy jobState = "standing by"
	starting   jobState = "starting"
	running    jobState = "running"
	restarting jobState = "restarting"
	suspending jobState = "suspending"
	suspended  jobState = "suspended"
	finished   jobState = "finished"
	cancelled  jobState = "cancelled"
	failed     jobState = "failed"
)

// counts holds the current state and the totals of a job.
type counts struct {
	State    jobState
	Attempt  int64
	Restarts int64
	// The numbers of completed and failed checkpoints, and the details of the last completed
	// checkpoint.
	Checkpoints, Failed int64
	LastID              int64
	LastDuration        time.Duration
	LastBytes           int64 // may be unknownSize
}

// unknownSize is the size of a checkpoint on Flink, whose statistics do not include Weir's state.
const unknownSize = -1

// tracker derives a job's state from its events. The engine may call event from any goroutine, and
// event does not block.
type tracker struct {
	mu     sync.Mutex
	counts counts
	events []embedded.Event
	// keep is true if events are queued for take.
	keep bool
	// more has capacity 1 and signals that events are queued.
	more chan struct{}
	// started is closed and replaced when an attempt starts.
	started chan struct{}
	// failure is the job's last failure. down counts the failures since the attempt started, less
	// the regions that have restarted.
	failure error
	down    int
}

func newTracker(keep bool) *tracker {
	return &tracker{counts: counts{State: starting}, keep: keep, more: make(chan struct{}, 1), started: make(chan struct{})}
}

func (t *tracker) event(e embedded.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count(e)
	t.trackRecovery(e)
	if !t.keep {
		return
	}
	t.events = append(t.events, e)
	select {
	case t.more <- struct{}{}:
	default:
	}
}

func (t *tracker) count(e embedded.Event) {
	c := &t.counts
	switch e.Kind {
	case embedded.StandingBy:
		c.become(standingBy)
	case embedded.TakingOver:
		c.become(starting)
	case embedded.Started:
		c.Attempt = e.Attempt
		c.become(running)
	case embedded.CheckpointCompleted:
		c.Checkpoints++
		c.LastID, c.LastDuration, c.LastBytes = e.Checkpoint, e.Duration, e.Bytes
	case embedded.CheckpointFailed:
		c.Failed++
	case embedded.Failed:
		// If the job does not restart, end sets the final state immediately afterwards.
		c.become(restarting)
	case embedded.Restarting, embedded.RegionRestarted:
		c.Restarts++
	case embedded.Finished:
		c.State = finished
	case embedded.Suspended:
		c.State = suspended
	}
}

func (t *tracker) trackRecovery(e embedded.Event) {
	switch e.Kind {
	case embedded.Started:
		close(t.started)
		t.started, t.down = make(chan struct{}), 0
	case embedded.Failed, embedded.RegionFailed:
		t.failure = e.Err
		t.down++
	case embedded.RegionRestarted:
		t.down--
	}
}

// nextStart returns a channel that is closed when the next attempt starts.
func (t *tracker) nextStart() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.started
}

// unrecovered returns the last failure if the job or one of its regions has not restarted since.
func (t *tracker) unrecovered() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.down <= 0 {
		return nil
	}
	return t.failure
}

// become changes the state, except that a suspending job stays suspending until it ends.
func (c *counts) become(s jobState) {
	if c.State != suspending {
		c.State = s
	}
}

func (t *tracker) suspend() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.State = suspending
}

// end sets the final state from the result of the engine's Run.
func (t *tracker) end(err error, ctxEnded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &t.counts
	switch {
	case err == nil && c.State == suspending:
		c.State = suspended
	case err == nil && c.State != suspended:
		c.State = finished
	case err != nil && ctxEnded:
		c.State = cancelled
	case err != nil:
		c.State = failed
	}
}

func (t *tracker) snapshot() counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

func (t *tracker) state() jobState { return t.snapshot().State }

// take returns the events since the last call.
func (t *tracker) take() []embedded.Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	es := t.events
	t.events = nil
	return es
}
