package connector

import (
	"context"

	"github.com/weirstream/weir/internal/jobcontext"
)

// RequestCheckpoint brings the next periodic checkpoint forward, for an [Enumerator] whose source waits for
// a checkpoint. The request stands until a checkpoint that begins after the call has completed, so a failed
// checkpoint is repeated after a second. Requests share checkpoints, and honor the minimum pause. They wait
// while a slow sink has three commits outstanding, unless execution.checkpointing.commit-pace is never. That wait
// lasts at most 5 s until the sink's commits are known or measured to add up. Requests have no effect if the job
// takes no periodic checkpoints.
//
// The call does not block. ctx must derive from EnumeratorContext.Context; with any other context the call
// does nothing.
func RequestCheckpoint(ctx context.Context) { jobcontext.From(ctx).RequestCheckpoint() }

// DeclareAcknowledgments tells the job that the source acknowledges its input as soon as a checkpoint is
// complete, and can never read that input again. Only the job's newest snapshot then holds the effect of all
// records, so the job refuses to restore another snapshot without --accept-loss. A source that can detect
// missing input by itself should be a [RetentionListener] instead.
//
// Call it in Source.NewEnumerator. ctx must derive from EnumeratorContext.Context; with any other context
// the call does nothing.
func DeclareAcknowledgments(ctx context.Context) { jobcontext.From(ctx).DeclareAcknowledgments() }
