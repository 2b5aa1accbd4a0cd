package connector

import (
	"context"

	"github.com/weirstream/weir/internal/jobcontext"
)

// IsDryRun reports whether the job runs with --dry-run, possibly beside the production job. ctx must
// derive from a context that the engine has passed to a source or to a function of the job; for any
// other context the result is false.
//
// A dry run opens no sink and takes no checkpoint, so CheckpointComplete is never called. A source
// must not change or occupy anything else that the production job uses, such as a subscription or a
// replication slot. A source that cannot read without doing so must return a [Fatal] error.
func IsDryRun(ctx context.Context) bool { return jobcontext.From(ctx).DryRun }
