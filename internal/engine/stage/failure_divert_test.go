package stage

import (
	"errors"
	"testing"
)

// An operator must not continue after a failure of its store, even if user code has recovered the panic.
func TestTryReturnsRecoveredFailure(t *testing.T) {
	c, failure := &Context{task: &Task{}}, errors.New("unreadable")
	err := c.Try(func() error {
		defer func() { _ = recover() }()
		c.Abort(failure)
		panic(failure)
	})
	if err == nil || !errors.Is(err, c.Aborted()) {
		t.Errorf("Try returns %v, want the failure of the task: %v", err, c.Aborted())
	}
}
