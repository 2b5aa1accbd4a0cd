package recovery

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/storage"
)

// fatalError marks an error that a restart does not fix.
type fatalError struct{ error }

func (f fatalError) Unwrap() error { return f.error }

// AsFatal wraps err so that Fatal reports true for it and for any error that wraps it. It returns
// nil if err is nil.
func AsFatal(err error) error {
	if err == nil {
		return nil
	}
	return fatalError{err}
}

// Fatal reports whether restarting the job cannot help, or needs a decision by the user. That is
// the case if err:
//   - was marked by AsFatal, as the errors of a corrupt ledger are;
//   - wraps ErrFinished, ErrRefused, ErrFenced, newer.Err, connector.ErrFatal, storage.ErrFatal or an
//     *UncommittedError; or
//   - reports only transactions that are lost or of unknown outcome. If it also reports another
//     failure, which may be transient, the next recovery has to find out which losses remain.
func Fatal(err error) bool {
	var marked fatalError
	var uncommitted *UncommittedError
	if errors.As(err, &marked) || errors.As(err, &uncommitted) {
		return true
	}
	for _, final := range []error{ErrFinished, ErrRefused, ErrFenced, newer.Err, connector.ErrFatal, storage.ErrFatal} {
		if errors.Is(err, final) {
			return true
		}
	}
	return outcomeOf(err) != "" && onlyLosses(err)
}

func fenced(err error) bool { return errors.Is(err, ErrFenced) }

// UncommittedError reports that a savepoint or final snapshot is complete, but that its
// transactions are not known to be committed. Restarting the job commits them.
type UncommittedError struct {
	ID int64
	// Path is the snapshot's directory.
	Path string
	Err  error
}

func (e *UncommittedError) Error() string {
	return fmt.Sprintf("snapshot %d at %s is complete, but its output is not known to be committed: %v; starting the job again commits it", e.ID, e.Path, e.Err)
}

func (e *UncommittedError) Unwrap() error { return e.Err }
