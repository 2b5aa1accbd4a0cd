package recovery

import (
	"context"
	"fmt"
)

// checkFinishedInput refuses a finished job that is given other input, because it would report success without
// reading that input.
func (s *starter) checkFinishedInput(ctx context.Context) error {
	// A restart has the input of the attempt that has finished.
	if s.OtherInput == nil || s.After > 0 {
		return nil
	}
	all := s.view.candidates()
	if len(all) == 0 {
		return nil
	}
	final, err := s.load(ctx, all[0])
	if err != nil {
		// The user may delete the snapshot of a finished job, such as the savepoint of a drain.
		s.Logger.Info("the job's input is not compared with that of the finished run, whose last snapshot cannot be read", "error", err)
		return nil
	}
	change, err := s.OtherInput(ctx, final.meta)
	if err != nil {
		return AsFatal(fmt.Errorf("the job has finished, but its input cannot be compared with the input that it has read: %w", err))
	}
	if change == "" {
		return nil
	}
	fresh := RestoreRequest{Fresh: true}
	if s.Standby != nil || s.ranLast(s.view.history) { // See appliesFresh.
		fresh = s.view.unapplied(fresh, nil)
	}
	return refuse("the job has finished, and is now given other input (%s). To read that input with empty state, "+
		"pass %s or use another checkpoint directory; the sinks then publish all of it, also the part that the job has read before", change, fresh)
}
