package local

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/engine/reprocess"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/runner/embedded"
)

// Checkpoint takes a checkpoint in addition to the periodic checkpoints, waits until it has
// completed, and returns its ID. A restart of the job does not repeat the request: the error then
// wraps the failure that ended the attempt.
func (j *Job) Checkpoint(ctx context.Context) (id int64, err error) {
	r, err := j.take(ctx, coord.Request{Kind: snapshot.Checkpoint})
	return r.ID, err
}

// Savepoint takes a savepoint below dir, which is a directory or a URL, and waits until the
// savepoint is stored and its committables are committed. Any job may then restore it, also with
// another checkpoint directory or parallelism. An empty dir means the savepoint directory of the
// options.
//
// Savepoint returns the absolute path of the savepoint. It also returns the path with the error
// that the savepoint is complete but not known to be committed.
func (j *Job) Savepoint(ctx context.Context, dir string) (path string, err error) {
	return j.savepoint(ctx, coord.Request{Kind: snapshot.Savepoint, Path: dir})
}

// StopWithSavepoint ends the job with a savepoint below dir: the sources stop, the savepoint is
// taken, its committables are committed, and Run returns nil. The same command resumes from the
// savepoint if the job has a checkpoint directory; otherwise set Options.RestorePath.
// If the stop makes no progress for Options.StopTimeout, both StopWithSavepoint and Run
// return an error that wraps embedded.ErrStopStalled. In other respects it is like Savepoint.
func (j *Job) StopWithSavepoint(ctx context.Context, dir string) (path string, err error) {
	return j.savepoint(ctx, coord.Request{Kind: snapshot.Savepoint, Path: dir, Stop: true})
}

// DrainWithSavepoint is like StopWithSavepoint, but ends the job permanently. The input ends at its
// current position, event time advances to its maximum so that all windows and event-time timers
// fire, and then the savepoint is taken. The job has then finished, and the same command has
// nothing left to do. If the drain fails, the attempt fails, and a restart resumes from the
// checkpoint before the drain.
func (j *Job) DrainWithSavepoint(ctx context.Context, dir string) (path string, err error) {
	return j.savepoint(ctx, coord.Request{Kind: snapshot.Savepoint, Path: dir, Stop: true, Drain: true})
}

// SavepointOptions are the options of SavepointWith.
type SavepointOptions struct {
	// Dir is as in Savepoint.
	Dir string
	// Native writes the savepoint in the state backend's own file format, if it has one. That is
	// faster to write, and faster to restore with the same backend. Either backend can restore it.
	Native bool
	// Stop and Drain select the behavior of StopWithSavepoint and DrainWithSavepoint. Drain implies
	// Stop.
	Stop, Drain bool
}

// SavepointWith acts like Savepoint, StopWithSavepoint or DrainWithSavepoint, depending on o.
func (j *Job) SavepointWith(ctx context.Context, o SavepointOptions) (path string, err error) {
	return j.savepoint(ctx, coord.Request{Kind: snapshot.Savepoint, Path: o.Dir, Stop: o.Stop || o.Drain, Drain: o.Drain, Native: o.Native})
}

func (j *Job) savepoint(ctx context.Context, r coord.Request) (path string, err error) {
	if err := location.RefuseTilde(r.Path); err != nil {
		return "", err
	}
	if r.Path != "" {
		if r.Path, err = j.opener.Check(r.Path); err != nil {
			return "", fmt.Errorf("savepoint to %s: %w", r.Path, err)
		}
	}
	result, err := j.take(ctx, r)
	var uncommitted *recovery.UncommittedError
	if errors.As(err, &uncommitted) {
		return uncommitted.Path, err
	}
	return result.Path, err
}

// Dispose deletes the savepoint at path, its directory or its _metadata. It may
// be called at any time. It refuses a savepoint from which a job would resume, or
// for which it cannot find that out. It checks the jobs in this job's checkpoint
// directory and in that of the job that wrote the savepoint.
func (j *Job) Dispose(ctx context.Context, path string) error {
	if j.hasEnded() {
		defer j.closeStorages() // Run has already closed the storages for the last time
	}
	blobs := j.opts.Storage
	if dir := j.opts.Checkpoint.Dir; blobs == nil && dir != "" && dir != checkpoint.Memory {
		var err error
		if blobs, err = j.opener.Open(ctx, dir); err != nil {
			return fmt.Errorf("dispose of %s: %w", path, err)
		}
	}
	if blobs == nil {
		return recovery.Dispose(ctx, j.opener, path)
	}
	return recovery.Dispose(ctx, j.opener, path, recovery.Directory{Blobs: blobs})
}

// take asks the running attempt for a snapshot and waits for it.
func (j *Job) take(ctx context.Context, r coord.Request) (coord.Result, error) {
	j.mu.Lock()
	a := j.current
	j.mu.Unlock()
	if a == nil {
		return coord.Result{}, embedded.ErrNotRunning
	}
	result, err := a.coordinator.Trigger(ctx, r)
	if err == nil && r.Stop { // The caller may ask for the report before the attempt has ended.
		h := a.master.Handover()
		if h == nil || r.Drain {
			h = new(reprocess.Inexact("the input has ended or was drained, which fires incomplete windows; only a stop without --drain has such a time"))
		}
		j.recorder.Stopped(h)
	}
	return result, err
}
