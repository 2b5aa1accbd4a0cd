package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A start may carry a request that the job has already applied. It comes either from a supervisor, which repeats its
// command after every crash and wants the job to resume, or from a user who wants it applied again. While every start
// has carried the request, it is the supervisor's. Once a start has lacked it, either may be meant, and both mistakes
// are costly, so the start is refused.

// errRepeated is wrapped by the refusals of this file. A later checkpoint does not end them.
var errRepeated = errors.New("the restore flags cannot be applied")

// appliesFresh reports whether the attempt starts from scratch because of --fresh.
func (s *starter) appliesFresh(h *history) bool {
	if !s.req.Fresh {
		return false
	}
	// A job that has ended runs again, as a nightly job does. That must not happen when a replica takes over, or when a
	// cluster restarts a job that has just finished.
	runsAgain := h.hasEnded() && s.Standby == nil && !s.ranLast(h)
	return runsAgain || h.appliedBy(s.req, nil) == 0
}

// hasEnded reports whether the job has finished, or was canceled and has deleted its checkpoints.
func (h *history) hasEnded() bool {
	outcome := h.final[h.running].Outcome
	return outcome == Finished || outcome == Canceled
}

// ranLast reports whether this process made the newest attempt that has run.
func (o *StartOptions) ranLast(h *history) bool {
	return o.Process != "" && h.claims[h.running].Process == o.Process
}

// hasWaited reports whether the process is a standby that takes over from a leader.
func (o *StartOptions) hasWaited() bool { return o.Standby != nil && o.Standby.Waited }

// repeat resumes the job or refuses, given that the attempt applied has already applied the request. names is as in
// appliedBy.
func (s *starter) repeat(ctx context.Context, applied int64, names *Ref) (origin, error) {
	carried, err := s.isCarried(ctx, s.req)
	if err != nil {
		return origin{}, err
	}
	// Only a process that has run the job or has waited for it is known to belong to the run that has ended.
	belongsToRun := s.hasWaited() || s.ranLast(s.view.history)
	followsFinish := s.view.final[s.view.running].Outcome == Finished && belongsToRun
	switch {
	case !carried:
		return origin{}, s.refuseRepeat(applied, names, "the job was started without them since")
	case s.req.Fresh && s.view.hasEnded() && !followsFinish:
		return origin{}, s.refuseRepeat(applied, names, "that run has ended")
	case s.req.Fresh && s.asksOtherTimes() && len(s.view.candidates()) > 0:
		return origin{}, s.refuseRepeat(applied, names, "that run has another --start-at or --publish-from")
	}
	s.repeats = applied
	s.Logger.Info("resuming: an earlier attempt has applied the restore flags, and every start since has repeated them",
		"flags", s.req.String(), "attempt", applied, "to_apply_again", s.view.unapplied(s.req, names).String())
	return s.resume(ctx)
}

// isCarried reports whether every start since the job applied req has carried it. The last start suffices,
// because a start with the request is refused after one without it.
func (s *starter) isCarried(ctx context.Context, req RestoreRequest) (bool, error) {
	overridden := s.view.restored[s.view.running].Overridden
	wasOverridden := overridden != nil && overridden.same(req)
	if wasOverridden || s.view.carriedBy(s.view.running).same(req) {
		return true, nil
	}
	// The summary may omit the attempts that decide.
	if err := s.expandLedger(ctx); err != nil {
		return false, err
	}
	if s.view.carriedBy(s.view.running).same(req) {
		return true, nil
	}
	if !s.hasWaited() {
		return false, nil
	}
	// The starts of other replicas during the wait say nothing about the purpose of this process's flags.
	appliedMeanwhile := s.view.appliedBy(req, nil) > s.Standby.Since
	return appliedMeanwhile || s.view.carriedBy(s.Standby.Since).same(req), nil
}

// carriedBy returns the request of the last start that has run up to an attempt. It is zero if that start had none.
func (h *history) carriedBy(attempt int64) RestoreRequest {
	var process string
	for _, n := range slices.Backward(sortedKeys(h.restored)) {
		if n > attempt {
			continue
		}
		if process != "" && h.claims[n].Process != process {
			break
		}
		if req := h.restored[n].Request; req != nil {
			return *req
		}
		// In earlier releases, a restart records no request, so the first attempt of its process has it.
		if process = h.claims[n].Process; process == "" {
			break
		}
	}
	return RestoreRequest{}
}

// carriedRequest returns the Request of the attempt's restored record. It is nil until the job has applied a request.
func (s *starter) carriedRequest(from origin) *RestoreRequest {
	last := s.view.lastRequest().Attempt
	// During a rolling update, a replica whose flags are older than the last request may take over.
	outdated := s.hasWaited() && last > s.Standby.Since
	switch {
	case from.explicit:
		return s.req.stored()
	case last == 0:
		return nil
	case s.After > 0, outdated:
		return new(s.view.carriedBy(s.view.running))
	}
	return s.req.stored()
}

// asksOtherTimes reports whether --start-at or --publish-from differs from the time of the run that would resume.
func (s *starter) asksOtherTimes() bool {
	differs := func(asked, stored *int64) bool { return asked != nil && (stored == nil || *asked != *stored) }
	stored := s.view.restored[s.view.running].Reprocess
	return differs(s.Reprocess.StartAt, stored.StartAt) || differs(s.Reprocess.PublishFrom, stored.PublishFrom)
}

func (s *starter) refuseRepeat(applied int64, names *Ref, why string) error {
	return fmt.Errorf("%w: %w: attempt %d has already applied %s, and %s. To apply them again, pass %s; to leave the job where it is, remove them",
		ErrRefused, errRepeated, applied, s.req, why, s.view.unapplied(s.req, names))
}

// checkOverridden refuses the flags that a cluster has replaced, unless they are left over from an earlier start.
func (s *starter) checkOverridden(ctx context.Context) error {
	req := s.Overridden
	if req == nil {
		return nil
	}
	carried, err := s.isCarried(ctx, *req)
	if err != nil || carried {
		return err
	}
	return fmt.Errorf("%w: %w: the job has %s, but the cluster restores a savepoint or an earlier run of this job. "+
		"To apply the flags, pass %s to a new Flink job without a savepoint; to let the cluster restore, remove them",
		ErrRefused, errRepeated, req, s.view.unapplied(*req, nil))
}

// withRepeatHint explains an error that advises the very flag that the attempt has carried without applying it.
func (s *starter) withRepeatHint(err error) error {
	skippedFresh := s.req.Fresh && s.repeats != 0
	if err == nil || !skippedFresh || errors.Is(err, ErrFinished) || !strings.Contains(err.Error(), "--fresh") {
		return err
	}
	return fmt.Errorf("%w\nattempt %d has already applied %s, so this attempt has tried to resume. To start from scratch again, pass %s",
		err, s.repeats, s.req, s.view.unapplied(s.req, nil))
}
