//go:build long

package local

import (
	"context"
	"errors"
	"runtime"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

var errNotRunning = errors.New("the job has no running attempt")

// trigger requests a snapshot from the running attempt and waits for it. If the attempt is still
// starting, trigger first waits until it runs.
func (j *Job) trigger(ctx context.Context, r coord.Request) (coord.Result, error) {
	a, starting := j.currentAttempt()
	for starting && ctx.Err() == nil {
		runtime.Gosched()
		a, starting = j.currentAttempt()
	}
	if a == nil {
		return coord.Result{}, errNotRunning
	}
	return a.coordinator.Trigger(ctx, r)
}

func (j *Job) currentAttempt() (a *attempt, starting bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.phase != "running" {
		return nil, j.phase == "starting" || j.phase == "restarting"
	}
	return j.current, false
}

// SetClock replaces the wall clock of the tasks. Call it before Run.
func (j *Job) SetClock(now func() int64) { j.now = now }

// TakeCheckpoint takes a checkpoint and returns its id.
func (j *Job) TakeCheckpoint(ctx context.Context) (int64, error) {
	r, err := j.trigger(ctx, coord.Request{Kind: snapshot.Checkpoint})
	return r.ID, err
}

// TakeSavepoint takes a savepoint below dir and returns its path.
func (j *Job) TakeSavepoint(ctx context.Context, dir string) (string, error) {
	r, err := j.trigger(ctx, coord.Request{Kind: snapshot.Savepoint, Path: dir})
	return r.Path, err
}

// TakeLastSavepoint ends the job with a savepoint below dir.
func (j *Job) TakeLastSavepoint(ctx context.Context, dir string) (string, error) {
	r, err := j.trigger(ctx, coord.Request{Kind: snapshot.Savepoint, Path: dir, Stop: true})
	return r.Path, err
}

// BarriersPassed is above 0 once subtask 0 of a stage has handled a barrier.
func (j *Job) BarriersPassed(id string) int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.current == nil {
		return 0
	}
	return j.current.wiring.Load().utilization[stage.TaskID{Stage: id}].BarrierMax.Load()
}

// StandbyObjection returns the reason for which /readyz?compatible=true fails.
func (j *Job) StandbyObjection() string { return j.observedState().StandbyObjection }

// SetLocalCopyDir gives the job a local copy, unless dir is empty. Call it before Run.
func (j *Job) SetLocalCopyDir(dir string) { j.graph.LocalCopyDir = dir }
