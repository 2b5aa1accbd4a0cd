package connector

import (
	"context"

	"github.com/weirstream/weir/internal/jobcontext"
)

// RequestCheckpoint asks for a checkpoint before the next periodic one, for an [Enumerator] that cannot
// continue until a checkpoint completes. It does not block. The request is not repeated if the checkpoint
// fails, and has no effect if the job takes no checkpoints.
//
// Call it on the enumerator's goroutine. ctx must derive from EnumeratorContext.Context; with any other
// context the call does nothing.
func RequestCheckpoint(ctx context.Context) { jobcontext.From(ctx).RequestCheckpoint() }
