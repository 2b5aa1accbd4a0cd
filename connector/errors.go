package connector

import "errors"

// ErrFatal marks an error that a restart cannot fix, such as a topic that does not exist. The job
// fails with such an error regardless of its restart strategy. Use [Fatal] to mark an error value.
// To mark an error type, give it this method:
//
//	func (*MyError) Is(target error) bool { return target == connector.ErrFatal }
var ErrFatal = errors.New("fatal error: a restart will not help")

// Fatal wraps err so that it matches [ErrFatal] in errors.Is. The message is unchanged. err must
// not be nil.
func Fatal(err error) error { return fatalError{err} }

type fatalError struct{ error }

func (e fatalError) Unwrap() error      { return e.error }
func (fatalError) Is(target error) bool { return target == ErrFatal }
