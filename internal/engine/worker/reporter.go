package worker

import (
	"errors"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/stage"
)

// Reporter receives everything that a subtask has to say to its host. Its methods are
// called from several goroutines and must not block.
type Reporter interface {
	// Opening reports the progress of Subtask.Run until the operators are open.
	Opening(coord.Opening)
	// Restored is as in coord.Coordinator.
	Restored() <-chan struct{}
	// Prepared reports the committables that a sink pre-committed at barrier id. It
	// is called in barrier order, before the Ack or Decline of that barrier.
	Prepared(t stage.TaskID, id int64, operator string, format *codec.Format, committables [][]byte)
	// Ack reports that the subtask has stored its part of a snapshot.
	Ack(a coord.Ack)
	// Decline reports that the subtask could not store its part of snapshot id.
	Decline(t stage.TaskID, id int64, err error)
	// Ended reports that all input is processed. The subtask still handles barriers.
	Ended(t stage.TaskID)
	// Fail reports a failure outside the task's goroutine. The host must end the
	// subtask's context, and the whole attempt if FailsAttempt(err) is true.
	Fail(err error)
	// ToEnumerator passes a reader's message to the enumerator of a source.
	ToEnumerator(source string, m stage.ReaderMessage)
}

// FailsAttempt reports whether an error passed to Reporter.Fail must end the attempt,
// so that restarting the subtask's region is not enough. That is the case if state
// could not be encoded, or the local disk failed, while a snapshot was written.
func FailsAttempt(err error) bool { return errors.As(err, new(attemptError)) }

// attemptError marks an error for FailsAttempt.
type attemptError struct{ error }

func (e attemptError) Unwrap() error { return e.error }
