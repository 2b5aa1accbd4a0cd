package jobcontext

import "context"

// Tail is a source's reader that knows where it stands in the log of its system. The views of a job use it to
// show only whole transactions, and to wait for the system's end.
type Tail interface {
	// End asks the system for the position after everything that it has committed, in all splits of the source.
	// The result is comparable. End is called on another goroutine than the reader's, one call at a time, and
	// only for the first subtask. It may be called after the reader is closed.
	End(ctx context.Context) (end any, err error)
	// Reached is called between the polls of every reader with a result of End. The source has emitted everything
	// before the end once one of its readers returns true.
	Reached(end any) bool
	// Settled is called between polls. It returns false while the emitted records are a state that the system never
	// had, as within a transaction.
	Settled() bool
}
