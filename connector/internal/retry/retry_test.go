package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
)

func TestPausesVaryUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		errDown := errors.New("down")
		pauses := map[time.Duration]bool{}
		last := time.Now()
		err := Loop{First: time.Second, Limit: time.Second}.Do(ctx, func(*connector.Retry) (bool, error) {
			pauses[time.Since(last)], last = true, time.Now()
			return false, errDown
		})
		if !errors.Is(err, errDown) || !errors.Is(err, context.DeadlineExceeded) || len(pauses) < 10 {
			t.Errorf("got %v after %d distinct pauses", err, len(pauses))
		}
	})
}
