package patterns

import "errors"

// firstError keeps the first error of the operator, which ends the attempt once the matcher has returned.
type firstError struct{ err error }

var errMatchState = errors.New("the state of the pattern is corrupt: an entry that another entry refers to is missing")

// check keeps the first error.
func (f *firstError) check(err error) {
	if err != nil && f.err == nil {
		f.err = err
	}
}

// require is check for the result of reading an entry that must exist.
func (f *firstError) require(found bool, err error) {
	f.check(err)
	if !found {
		f.check(errMatchState)
	}
}
