package local

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/engine/stage"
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
	s := observe.NewState(j.phase, j.plan, j.opts.Checkpoint.Interval, j.health)
	s.Started = j.started
	s.Restarts = j.restarts
	s.RecordsIn = j.done.in
	s.RecordsOut = j.done.out
	s.Flows = j.flows
	if j.failure != nil {
		s.Failure = j.failure.Error()
	}
	j.mu.Unlock()
	s.Partnerless = j.partners.Partnerless()
	s.StandbyLag = j.standbyLag()
	s.StandbyObjection = j.check.Load().Verdict().Reason
	if a != nil {
		s.Memory = j.pool.Usage()
		w := a.wiring.Load()
		utilization := map[stage.TaskID]*observe.Utilization{}
		now := time.Now()
		for id, u := range w.utilization {
			utilization[id] = new(observe.ReadUtilization(u, now))
		}
		s.AddAttempt(a.number(), a.coordinator, w.metrics, utilization)
		s.Enumerators = w.enumeratorMetrics
		if stalls := j.stalls.Load(); stalls != nil {
			s.Stalls = *stalls
		}
		// A failed attempt remains current until all its code has returned.
		if cause := context.Cause(a.ctx); cause != nil && a.parent.Err() == nil && !errors.Is(cause, errDone) && !errors.Is(cause, errSuspended) {
			s.Phase, s.Failure = observe.Restarting, redact.Message(cause.Error())
		}
	}
	return s
}
