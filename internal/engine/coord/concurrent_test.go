package coord

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
)

// Metrics can be collected while an attempt starts. A fault here shows under the race detector.
func TestCommitLagsWhileRunBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := prepare(t, newStore(), checkpoint.Options{Interval: time.Second})
		lags := make(chan map[string]time.Duration)
		go func() { lags <- j.c.CommitLags() }()
		j.run()
		defer j.crash()
		if lag, ok := (<-lags)["rows"]; !ok || lag != 0 {
			t.Errorf("got %v and %t, want a lag of 0", lag, ok)
		}
	})
}
