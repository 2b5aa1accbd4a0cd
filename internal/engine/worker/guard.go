package worker

import (
	"fmt"
	"runtime/debug"
)

// Guard calls f and returns its error. It turns a panic, which would end the process,
// into an error with the stack. Use it for all user code that runs outside a task.
func Guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return f()
}
