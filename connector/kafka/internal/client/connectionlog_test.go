package client

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
)

func TestTimeoutDoesNotHideTheCauseOfRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log connectionLog
		log.note("the broker closed the connection: EOF")
		for _, want := range []string{"EOF", "i/o timeout"} {
			log.note("unable to open connection to broker: dial tcp: i/o timeout")
			if text, ok := log.recent(time.Minute, context.DeadlineExceeded); !ok || !strings.HasSuffix(text, want) {
				t.Errorf("the problem is %q, want %q", text, want)
			}
			backoff.Sleep(t.Context(), causeLifetime) // The clock is virtual.
		}
	})
}
