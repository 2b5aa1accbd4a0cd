package connector

import (
	"context"
	"time"
)

// CompletionListener is an optional interface of a [Writer] that needs to know which of its
// committables the committer has received.
type CompletionListener interface {
	// CheckpointComplete reports that a checkpoint is complete. The committer then commits all
	// committables up to that checkpoint, even if the writer blocks. A notification may be lost;
	// the next notification covers it.
	CheckpointComplete(checkpoint int64) error
}

// TimedFlusher is an optional interface of a [Writer] that buffers records and must not hold them
// for long when the input pauses.
type TimedFlusher interface {
	// FlushDelay returns the time between the first Write after a Flush and the next Flush. The
	// engine calls FlushDelay once. If the result is not positive, the engine calls Flush only as
	// [Writer] describes. In batch mode, processing time stands still, and the delay has no effect.
	FlushDelay() time.Duration
}

// Finisher is an optional interface of a [Writer] that keeps output open across checkpoints, such
// as a file that is not yet full.
type Finisher interface {
	// Finish closes all open output, so that the next commit makes every record visible. The engine
	// calls it before Flush at the end of the input, and at the barrier of a savepoint or of a final
	// snapshot. More records may follow.
	Finish(ctx context.Context) error
}
