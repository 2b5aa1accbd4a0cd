package testhost

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/host/remote/frame"
)

// Config describes a job on the host. Plan and Launch are required.
type Config struct {
	Plan   Plan
	Launch Launch
	// JobID is the cluster's id of the job.
	JobID string
	// Savepoint is the path of Weir's savepoint that the cluster restores, or "".
	Savepoint string
	// Checkpointed is the attempt in another job's checkpoint that the cluster restores, or 0.
	Checkpointed int64
	// Restarts is the number of restarts after failures that are not fatal.
	Restarts int
	// MaxDelay bounds the random delay of each control message, and Seed selects the delays.
	MaxDelay time.Duration
	Seed     uint64
	// ChannelCapacity is the number of items at which a channel blocks the sender of an element. The default is 8.
	ChannelCapacity int
	// Inject selects the fault for each event. Its calls do not overlap, and it must not block.
	Inject func(Event) Fault
}

// Plan is the job graph.
type Plan struct {
	Fingerprint string
	// Parallelism has an entry for each vertex.
	Parallelism []int
	Edges       []Edge
}

// Edge connects two vertices, by their indexes.
type Edge struct{ From, To int }

// Failure is an error that has ended an attempt.
type Failure struct {
	// Attempt counts the deployments of this host, from 1.
	Attempt int
	Message string
	// Fatal is true if a child has reported that a restart is pointless.
	Fatal bool
}

func (f *Failure) Error() string { return f.Message }

// errNotRunning fails a request for which there is no master.
var errNotRunning = errors.New("the master is not running")

// Host runs one job. It is safe for concurrent use.
type Host struct {
	cfg       Config
	traffic   trafficCounters
	injecting sync.Mutex
	gauges    sync.Map

	mu       sync.Mutex
	current  *attempt
	failures []Failure
	// recorded is the last attempt of frame.Recorded, and checkpointed that of the newest completed checkpoint.
	recorded, checkpointed int64
	carriers               int64
}

// New returns a host. It starts nothing.
func New(c Config) *Host { return &Host{cfg: c} }

// Run runs the job until it has finished or stopped. It returns the [*Failure] that allowed no restart,
// or the cause of ctx. When it returns, all children have ended. Call it once.
func (h *Host) Run(ctx context.Context) error {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for number, restarts := 1, 0; ; number++ {
		a := newAttempt(ctx, h, number)
		h.mu.Lock()
		h.current = a
		h.mu.Unlock()
		result := make(chan error, 1)
		attempts.Go(func() { result <- a.run() })
		select {
		case <-a.superseded:
		case err := <-result:
			if f, ok := errors.AsType[*Failure](err); !ok || f.Fatal || restarts == h.cfg.Restarts {
				return err
			}
			restarts++
		}
	}
}

// Request takes a checkpoint or a savepoint as a user of the cluster does, and waits for the result.
// path is the directory of Weir's savepoint, or "" for a checkpoint. It fails unless the job is running.
func (h *Host) Request(purpose frame.Purpose, path string) error {
	h.mu.Lock()
	a := h.current
	h.mu.Unlock()
	if a == nil {
		return errNotRunning
	}
	result := make(chan error, 1)
	a.relay.post(func() { a.begin(&carrier{purpose: purpose, path: path, ended: func(err error) { result <- err }}) })
	select {
	case err := <-result:
		return err
	case <-a.ctx.Done():
	}
	select {
	case err := <-result: // A stop is answered just before the attempt ends.
		return err
	default:
		return context.Cause(a.ctx)
	}
}

// Failures returns the failures of all attempts so far, in order.
func (h *Host) Failures() []Failure {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.failures)
}

// update calls change with the lock held.
func (h *Host) update(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}
