package discovery

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/recovery"
)

// NeededError means that a running job needs the snapshot at Path.
type NeededError struct{ Path, Job string }

func (e *NeededError) Error() string {
	return fmt.Sprintf("%s is not deleted: the running job %s was restored from it and has completed no checkpoint since, "+
		"so a restart needs it. Keep it until that job has completed a checkpoint", e.Path, e.Job)
}

// CheckRunning returns a *NeededError if a job of one of the processes has restored the
// savepoint at path and has completed no checkpoint since, because a restart of that
// job reads the savepoint again.
//
// Call it before recovery.Dispose, which checks the jobs whose checkpoint directory is known.
//
// A process that does not list its jobs is starting or ending, or its address is
// wrong. unreachable is called for it, and an error that it returns ends the check.
// A process that denies access or is busy may need the savepoint, which is an error.
func CheckRunning(ctx context.Context, processes []Entry, credentials rest.Credentials, path string, unreachable func(Entry, error) error) error {
	for _, p := range processes {
		client, err := p.Client(credentials)
		if err != nil {
			return err
		}
		overview, err := client.Jobs(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if rest.Denied(err) {
			return fmt.Errorf("%s is not deleted: the job at %s may need it, and cannot be asked: %w\n"+
				"If the jobs on this machine have different tokens, ask only one of them: add --address URL", path, client.Address(), err)
		}
		if err != nil {
			if err := unreachable(p, err); err != nil {
				return err
			}
			continue
		}
		for _, j := range overview.Jobs {
			c, err := client.Checkpoints(ctx, j.ID)
			if err != nil {
				return fmt.Errorf("ask job %s whether it needs the savepoint: %w", j.Name, err)
			}
			from, done := c.Latest.Restored, c.Latest.Completed
			if from != nil && recovery.SameLocation(from.Path, path) && (done == nil || done.LatestAck < from.Time) {
				return &NeededError{Path: path, Job: j.Name}
			}
		}
	}
	return nil
}
