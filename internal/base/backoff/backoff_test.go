package backoff

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelayDoublesUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delay := New(time.Second, 5*time.Second)
		for _, seconds := range []time.Duration{1, 2, 4, 5, 5} {
			if delay.AtLimit() != (seconds == 5) {
				t.Errorf("AtLimit is %v before a wait of %d s", delay.AtLimit(), seconds)
			}
			begin := time.Now()
			if ok := delay.Wait(t.Context()); !ok || time.Since(begin) != seconds*time.Second {
				t.Errorf("waited %v and returned %v, want %d s", time.Since(begin), ok, seconds)
			}
		}
	})
}

func TestSleepEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if Sleep(ctx, time.Hour) || Sleep(ctx, 0) {
		t.Error("Sleep returned true although its context has ended")
	}
}
