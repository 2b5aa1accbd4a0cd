package runner

import (
	"errors"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/localcopy"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/runner/embedded"
)

// counts holds the current phase and the totals of a job.
type counts struct {
	Phase observe.Phase
	// Suspending is true from a request to suspend until the job ends.
	Suspending bool
	Attempt    int64
	Restarts   int64
	// The numbers of completed and failed checkpoints, and the details of the last completed
	// checkpoint.
	Checkpoints, Failed int64
	LastID              int64
	LastDuration        time.Duration
	LastBytes           int64 // may be unknownSize
	// StandbyLag and StandbyObjection are as in observe.State. Only probedCounts sets them.
	StandbyLag       *localcopy.Lag
	StandbyObjection string
}

// state returns the phase as the progress output and /readyz spell it.
func (c counts) state() string {
	switch {
	case c.Suspending:
		return "suspending"
	case c.Phase == observe.Canceled:
		return "cancelled"
	}
	return string(c.Phase)
}

// is reports whether the job is in a phase, and is not suspending.
func (c counts) is(p observe.Phase) bool { return c.Phase == p && !c.Suspending }

// unknownSize is the size of a checkpoint on Flink, whose statistics do not include Weir's state.
const unknownSize = -1

// tracker derives the phase that the runner reports from a job's events. Unlike the engine's phase, it
// stays Restarting until the next attempt runs. The engine may call event from any goroutine, and event
// does not block.
type tracker struct {
	mu     sync.Mutex
	counts counts
	events []local.Event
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
	return &tracker{counts: counts{Phase: observe.Starting}, keep: keep, more: make(chan struct{}, 1), started: make(chan struct{})}
}

func (t *tracker) event(e local.Event) {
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

func (t *tracker) count(e local.Event) {
	c := &t.counts
	switch e.Kind {
	case local.StandingBy:
		c.Phase = observe.StandingBy
	case local.TakingOver:
		c.Phase = observe.Starting
	case local.Started:
		c.Attempt = e.Attempt
		c.Phase = observe.Running
	case local.CheckpointCompleted:
		c.Checkpoints++
		c.LastID = e.Checkpoint
		c.LastDuration = e.Duration
		c.LastBytes = e.Bytes
	case local.CheckpointFailed:
		c.Failed++
	case local.Failed:
		// If the job does not restart, end sets the final state immediately afterwards.
		c.Phase = observe.Restarting
	case local.Restarting, local.RegionRestarted:
		c.Restarts++
	case local.Finished:
		c.Phase, c.Suspending = observe.Finished, false
	case local.Suspended:
		c.Phase, c.Suspending = observe.Suspended, false
	}
}

func (t *tracker) trackRecovery(e local.Event) {
	switch e.Kind {
	case local.Started:
		close(t.started)
		t.started, t.down = make(chan struct{}), 0
	case local.Failed, local.RegionFailed:
		t.failure = e.Err
		t.down++
	case local.RegionRestarted:
		t.down--
	case local.Suspended:
		// The events of a region can lag behind or run ahead of the coordinator, which decides about the final snapshot.
		if e.Err != nil {
			t.failure = e.Err
			t.down++
		}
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

func (t *tracker) suspend() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.Suspending = true
}

// end sets the final state from the result of the engine's Run.
func (t *tracker) end(err error, ctxEnded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &t.counts
	switch {
	case errors.Is(err, embedded.ErrInterrupted), err == nil && (c.Suspending || c.Phase == observe.Suspended):
		c.Phase = observe.Suspended
	case err == nil:
		c.Phase = observe.Finished
	case ctxEnded:
		c.Phase = observe.Canceled
	default:
		c.Phase = observe.Failed
	}
	c.Suspending = false
}

func (t *tracker) snapshot() counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

// take returns the events since the last call.
func (t *tracker) take() []local.Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	es := t.events
	t.events = nil
	return es
}
