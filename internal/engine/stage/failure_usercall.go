package stage

import (
	"fmt"
	"runtime/debug"
)

// CallUser calls f and returns a panic of user code as an error, with the stack trace or with only the
// line. It does not recover a panic of the engine. f must not change keyed state; see Context.Try.
func CallUser(f func() error, withStack bool) error { return callUser(f, withStack, false) }

// callUser is CallUser for an f that may change keyed state if keyed is true.
func callUser(f func() error, withStack, keyed bool) (err error) {
	returned := false
	defer func() {
		if returned {
			return
		}
		// The panic is classified before recover, so that one of the engine goes on with its own stack.
		site, inEngine := panicSite(keyed)
		if inEngine {
			return
		}
		p := recover()
		cause, ok := p.(error)
		if !ok {
			cause = fmt.Errorf("%v", p)
		}
		if withStack {
			err = fmt.Errorf("panic: %w\n%s", cause, debug.Stack())
		} else {
			err = fmt.Errorf("panic: %w (%s)", cause, site)
		}
	}()
	err = f()
	returned = true
	return err
}
