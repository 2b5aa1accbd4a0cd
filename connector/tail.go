package connector

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/weirstream/weir/internal/jobcontext"
)

// Tail tells the views of a job where a reader stands in the log of its system. table.View.Sync uses it to wait
// for everything that the system has committed. Pass it to [TrackTail]. Package splitreader has an example.
type Tail interface {
	// End asks the system for the position after everything that it has committed, in all splits of the source.
	// Sync fails if End fails or panics three times in a row. If the result is a fmt.Stringer, the error of a Sync
	// that times out includes its text; String then runs concurrently with Reached, and must not block.
	//
	// End may block until ctx ends. It is called only for the first subtask, one call at a time, and on another
	// goroutine than the reader's. It may be called after the reader is closed.
	End(ctx context.Context) (end any, err error)
	// Reached reports whether the source has emitted everything before a result of End. Only the records that Poll
	// has returned count, not those that are fetched. Reached is called between the polls of every reader, and must
	// not block. One true answer is enough, so if several readers have splits, each must record its progress in
	// end. They do so concurrently. A split that has finished counts as emitted, so the source must remember it or
	// leave it out of later ends. Likewise, an end must not include what the reader cannot emit yet.
	//
	// A true answer also counts for all earlier ends. While many ends are awaited, Reached is called only for some.
	Reached(end any) bool
}

// TrackTail sets the [Tail] of a reader, until the reader sets another or calls untrack. Every reader of an
// unbounded source should call it when it is created or started. A bounded source needs no Tail.
//
// ctx must derive from ReaderContext.Context. With any other context, with a nil Tail, or if the records reach no
// view, the call does nothing.
func TrackTail(ctx context.Context, t Tail) (untrack func()) {
	if t == nil {
		return func() {}
	}
	return jobcontext.From(ctx).Track(guardedTail{t})
}

// guardedTail adapts a Tail to the engine, which calls End on a goroutine of the user's service.
type guardedTail struct{ Tail }

func (t guardedTail) End(ctx context.Context) (end any, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return t.Tail.End(ctx)
}

func (guardedTail) Settled() bool { return true }

func (guardedTail) Reloading(string) bool { return false }
