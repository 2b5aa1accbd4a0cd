package connector

import (
	"context"

	"github.com/weirstream/weir/internal/jobcontext"
)

// Tail tells the views of a job where a reader stands in the log of its system. table.View.Sync uses it to wait
// for everything that the system has committed. Pass it to [TrackTail].
type Tail interface {
	// End asks the system for the position after everything that it has committed, in all splits of the source.
	// Sync fails if End fails three times in a row. The error of a Sync that times out prints the result with %v.
	//
	// End may block until ctx ends. It is called only for the first subtask, one call at a time, and on another
	// goroutine than the reader's. It may be called after the reader is closed.
	End(ctx context.Context) (end any, err error)
	// Reached reports whether the source has emitted everything before a result of End. It is called between the
	// polls of every reader, and must not block. One true answer is enough, so if several readers have splits, each
	// must record its progress in end. They do so concurrently.
	Reached(end any) bool
	// Settled returns false while the emitted records are a state that the system never had, as within a
	// transaction. Views then keep their earlier state. It is called between polls, and must not block.
	Settled() bool
}

// TrackTail sets the [Tail] of a reader, until the reader sets another or calls untrack. Every reader of an
// unbounded source should call it in Reader.Start, and untrack in Reader.Close.
//
// ctx must derive from ReaderContext.Context. With any other context, or if the records reach no view, the call
// does nothing.
func TrackTail(ctx context.Context, t Tail) (untrack func()) { return jobcontext.From(ctx).Track(t) }
