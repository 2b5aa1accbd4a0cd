package embedded

import (
	"context"
	"errors"

	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/stream"
)

// attachRecorder makes the job report to the recorder of ctx, or to one of its own. It returns a
// context without that recorder, so that a job that user code runs does not report to it too.
func (j *Job) attachRecorder(ctx context.Context) context.Context {
	j.recorder = observe.FromContext(ctx)
	j.recorder.Attach(j.observedState)
	return observe.NewContext(ctx, nil)
}

// observedState returns the job's state for the recorder.
func (j *Job) observedState() observe.State {
	j.mu.Lock()
	a := j.current
	s := observe.State{
		Phase: observe.Phase(j.state), Started: j.started, Restarts: j.restarts, Plan: j.plan,
		CheckpointInterval: j.opts.Checkpoint.Interval, Bounded: isBounded(j.graph),
	}
	if j.failure != nil {
		s.Failure = j.failure.Error()
	}
	counts := j.done
	j.mu.Unlock()
	s.RecordsLate, s.RecordsSkipped, s.Retries = j.health.Dropped(health.Late), j.health.Dropped(health.Skipped), j.health.Problems()
	s.Late, s.Skipped = j.health.DroppedByOperator(health.Late), j.health.DroppedByOperator(health.Skipped)
	if a != nil {
		s.Memory, s.CommitLags = j.pool.Usage(), a.coordinator.CommitLags()
		counts.add(a.counts())
		w := a.wiring.Load()
		s.Attempt, s.Metrics, s.Loads, s.Pending = a.number(), w.metrics, w.loads, a.coordinator.Status().Pending
		if stalls := j.stalls.Load(); stalls != nil {
			s.Stalls = *stalls
		}
		// A failed attempt remains current until all its code has returned.
		if cause := context.Cause(a.ctx); cause != nil && a.parent.Err() == nil && !errors.Is(cause, errDone) && !errors.Is(cause, errSuspended) {
			s.Phase, s.Failure = observe.Restarting, redact.Text(cause.Error())
		}
	}
	s.RecordsIn, s.RecordsOut = counts.in, counts.out
	return s
}

// isBounded reports whether all sources end, which is when the automatic mode chooses batch.
func isBounded(g *graph.Graph) bool {
	bounded, _ := IsBatch(g, stream.Automatic) // That mode has no error.
	return bounded
}
