package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
)

// ErrEnded is wrapped by the error of a [Handle] method that needs a running job, if the job has
// ended or is already stopping.
var ErrEnded = errors.New("the job is no longer running")

// Handle controls a job. [Start] and [HandleOf] return it. Its methods are safe for concurrent use. The
// job's own functions must not call the methods that wait, because the job would wait for itself.
//
// Checkpoint, Savepoint, StopWithSavepoint and DrainWithSavepoint share these rules:
//
//   - Only Checkpoint needs a checkpoint directory. Without one, the job remembers nothing between
//     starts, so pass the savepoint to [WithRestore].
//   - While the job is starting, restoring, standing by or restarting, they wait until it runs.
//   - If the job fails during the request, the error wraps that failure. The request is not
//     repeated after the restart.
//   - If the job has ended or is stopping, the error wraps [ErrEnded]. Of several concurrent stops
//     with a savepoint, only the first takes place.
//   - If ctx ends, they return its cause. A request that has reached the job is still carried out.
type Handle struct {
	x      *execution
	cancel context.CancelFunc
	// done is closed when the job has ended. err may be read from then on.
	done chan struct{}
	err  error
}

// Start is like [Run], but runs the job in the background and returns a handle to it. It returns an
// error if the job cannot be built, its options are invalid, or its HTTP address is not available.
// All later errors, including a refused restore, are the result of [Handle.Wait].
//
// ctx bounds the life of the job, not just the call: when it ends, the job is cancelled without a
// final snapshot. To stop the job gracefully at shutdown, pass a context that outlives the call of
// [Handle.Stop].
func Start(ctx context.Context, name string, build func(*stream.Job), opts ...Option) (*Handle, error) {
	x, err := newExecution(name, build, collectOptions(opts), newEmbedded)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	h := &Handle{x: x, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(h.done)
		defer cancel()
		_, h.err = x.run(ctx)
	}()
	return h, nil
}

// Wait blocks until the job has ended, and returns what [Run] would return. The result is nil after
// a stop, and context.Canceled after [Handle.Cancel]. If a stop has left the output of a bounded job or a
// scheduled run incomplete, it wraps [embedded.ErrInterrupted]. The job has then released its checkpoint
// directory, unless a stop has timed out, and may be started again.
func (h *Handle) Wait() error {
	<-h.done
	return h.err
}

// Done returns a channel that is closed when Wait no longer blocks.
func (h *Handle) Done() <-chan struct{} { return h.done }

// Status returns the job's state and progress. It may be called at any time, also after the job has
// ended.
func (h *Handle) Status() embedded.Status { return h.x.engine.Status() }

// DashboardLink returns a link that opens the job's dashboard, or "" if the job serves none; see [WithHTTP]. If the
// job has generated its token, the link contains it and allows everything, so do not log it. A configured token is
// left out, and the page asks for it.
func (h *Handle) DashboardLink() string { return h.x.dashboardLink() }

// WaitRunning blocks until the job has chosen its restore point and started its subtasks, which may
// still be loading their state. If the job ends first, the error wraps [ErrEnded] and the job's
// error. If ctx ends first, it returns the cause of ctx.
func (h *Handle) WaitRunning(ctx context.Context) error {
	return h.whenRunning(ctx, func() error {
		if h.Status().State != string(observe.Running) {
			return embedded.ErrNotRunning
		}
		return nil
	})
}

// Checkpoint takes a checkpoint in addition to the periodic checkpoints, waits until it is
// complete, and returns its id. Sinks commit its output afterwards. Concurrent callers may share
// one checkpoint.
func (h *Handle) Checkpoint(ctx context.Context) (id int64, err error) {
	err = h.whenRunning(ctx, func() (err error) {
		for {
			// A later snapshot may complete first. If it is that of a stop, the next request is refused.
			if id, err = h.x.engine.Checkpoint(ctx); !errors.Is(err, coord.ErrSubsumed) {
				return err
			}
		}
	})
	return id, err
}

// Savepoint takes a savepoint below dir, waits until it is stored and its output is committed, and
// returns its path, which [WithRestore] accepts. The job keeps running. dir is a directory or a
// URL; "" selects execution.checkpointing.savepoint-dir. If Savepoint returns both a path and an
// error, the savepoint is complete, but its output is not known to be committed.
func (h *Handle) Savepoint(ctx context.Context, dir string) (path string, err error) {
	return h.savepoint(ctx, dir, h.x.engine.Savepoint)
}

// StopWithSavepoint stops the sources, takes a savepoint as [Handle.Savepoint] does, and waits
// until the job has ended. Open windows and timers are kept, and the next start resumes from the
// savepoint. If dir accepts no files, the job keeps running. If the savepoint fails later, the job
// restarts as after any failure. Otherwise the error is the result of [Handle.Wait].
//
// A job without a checkpoint directory resumes only with [WithRestore], and loses its state in
// that restart.
func (h *Handle) StopWithSavepoint(ctx context.Context, dir string) (path string, err error) {
	return h.stopWith(ctx, dir, h.x.engine.StopWithSavepoint)
}

// DrainWithSavepoint is like [Handle.StopWithSavepoint], but ends the job permanently: the input
// ends at its current position, and all windows and event-time timers fire before the savepoint is
// taken. The next start finds the job finished.
func (h *Handle) DrainWithSavepoint(ctx context.Context, dir string) (path string, err error) {
	return h.stopWith(ctx, dir, h.x.engine.DrainWithSavepoint)
}

// Stop stops the job as SIGTERM stops [Main], and waits until it has ended. The sources stop, a
// final snapshot is written to the checkpoint directory, and the sinks commit. Open windows and
// timers are kept, and the next start resumes from that snapshot. A job without a checkpoint
// directory, or one that has not yet begun to run, just stops. So does a job that is still restoring
// its own checkpoint 2 s after the call.
//
// Unlike SIGTERM, Stop waits for a job that is loading the state of [WithRestore], or of another snapshot outside its
// checkpoint directory. After [Handle.WaitRunning] and a successful Stop, a job with a checkpoint directory thus no
// longer needs that snapshot. [Handle.Cancel] ends such a restore at once.
//
// A job that is restarting, or fails during the stop, ends without a final snapshot. Stop then returns an error that
// wraps the failure, and the next start resumes from the last checkpoint. Otherwise Stop returns the result of Wait,
// also if the job has already ended or another caller is stopping it. If ctx ends first, Stop returns its cause and the
// job continues to stop. Without a checkpoint directory, a failure just before or during the stop may only be logged.
func (h *Handle) Stop(ctx context.Context) error {
	h.x.tracker.suspend()
	h.x.engine.SuspendAfterRestore()
	err := h.awaitEnd(ctx)
	if err != nil && !errors.Is(err, embedded.ErrInterrupted) {
		return err
	}
	if failure := h.x.tracker.unrecovered(); failure != nil && h.Status().State == string(observe.Suspended) {
		if !h.x.resumes {
			return fmt.Errorf("the job stopped without a final snapshot, after it had failed: %w", failure)
		}
		return fmt.Errorf("the job stopped without a final snapshot, because it had failed; the next start resumes from the last checkpoint: %w", failure)
	}
	return err
}

// PublishedUntil returns the event time that separates the published results from the others, once
// [Handle.Stop] or [Handle.StopWithSavepoint] has succeeded. A job that replaces this job with empty
// state passes the time, in the format time.RFC3339Nano, as the option execution.publish-from.
//
// It returns an error with the reason if the job has not stopped with a snapshot, has published
// nothing, or has no such time, for example because an open window has published an early result.
func (h *Handle) PublishedUntil() (time.Time, error) {
	switch handover := h.x.recorder.Handover(); {
	case handover == nil:
		return time.Time{}, errors.New("the published event time is unknown, because the job has not been stopped with a snapshot")
	case !handover.Exact:
		return time.Time{}, errors.New(handover.Message)
	default:
		return time.UnixMilli(handover.Until).UTC(), nil
	}
}

// Cancel ends the job without a final snapshot, as the end of the context of [Start] does. It does
// not wait, and has no effect on a job that has ended.
func (h *Handle) Cancel() { h.cancel() }

// takeSavepoint is a method of the engine that takes a savepoint.
type takeSavepoint func(ctx context.Context, dir string) (path string, err error)

func (h *Handle) savepoint(ctx context.Context, dir string, take takeSavepoint) (path string, err error) {
	err = h.whenRunning(ctx, func() (err error) {
		path, err = take(ctx, dir)
		return err
	})
	return path, err
}

func (h *Handle) stopWith(ctx context.Context, dir string, take takeSavepoint) (path string, err error) {
	if path, err = h.savepoint(ctx, dir, take); err != nil {
		return path, err
	}
	return path, h.awaitEnd(ctx)
}

// awaitEnd is Wait with a context. The job's result takes precedence over the cause of ctx.
func (h *Handle) awaitEnd(ctx context.Context) error {
	select {
	case <-h.done:
	case <-ctx.Done():
	}
	if h.hasEnded() {
		return h.err
	}
	return context.Cause(ctx)
}

func (h *Handle) hasEnded() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// whenRunning calls request, and calls it again after each start of an attempt for as long as it
// returns embedded.ErrNotRunning.
func (h *Handle) whenRunning(ctx context.Context, request func() error) error {
	for ctx.Err() == nil {
		started := h.x.tracker.nextStart() // before the request, so that no start is missed
		switch err := redact.Error(request()); {
		case errors.Is(err, coord.ErrStopping), errors.Is(err, coord.ErrEnded), errors.Is(err, coord.ErrCanceled):
			return fmt.Errorf("%w: %w", ErrEnded, err)
		case !errors.Is(err, embedded.ErrNotRunning):
			return err
		}
		select {
		case <-started:
		case <-ctx.Done():
		case <-h.done:
			if h.err != nil {
				return fmt.Errorf("%w: %w", ErrEnded, h.err)
			}
			return ErrEnded
		}
	}
	return context.Cause(ctx)
}
