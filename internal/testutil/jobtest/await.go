package jobtest

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
)

// Await polls a condition on a running job, and fails the test if it is still false after a minute.
func Await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for timeout := time.After(time.Minute); !condition(); {
		select {
		case <-timeout:
			t.Fatalf("timeout while waiting until %s", what)
		case <-time.After(time.Millisecond):
		}
	}
}

// WantFirstAnswer checks the first result of read other than "not ready".
func WantFirstAnswer(t *testing.T, want int, read func() (int, bool, error)) {
	t.Helper()
	Await(t, "the state is ready", func() bool {
		got, found, err := read()
		ready := !errors.Is(err, state.ErrNotReady)
		if ready && (got != want || !found || err != nil) {
			t.Errorf("got %d, %t, %v; want %d", got, found, err, want)
		}
		return ready
	})
}
