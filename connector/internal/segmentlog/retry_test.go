package segmentlog

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
)

func TestCallWithoutProgressIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monitor := health.NewMonitor(slog.New(slog.DiscardHandler))
		ctx := health.NewContext(t.Context(), monitor)
		err := RetryWatched(ctx, "publishing", func(progress func()) error {
			for range 4 {
				backoff.Sleep(ctx, stallTime/2) // The clock is virtual.
				progress()
			}
			if problems := monitor.Problems(); len(problems) > 0 {
				t.Errorf("a call that makes progress is reported: %v", problems)
			}
			backoff.Sleep(ctx, 2*stallTime)
			if problems := monitor.Problems(); len(problems) != 1 || !strings.Contains(problems[0].Cause, "no progress") {
				t.Errorf("a blocked call is reported as %v", problems)
			}
			return nil
		})
		if problems := monitor.Problems(); err != nil || len(problems) > 0 {
			t.Errorf("after the call: %v, %v", err, problems)
		}
	})
}
