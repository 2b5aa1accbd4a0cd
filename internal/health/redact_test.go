package health

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestReportsHoldNoSecrets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const secret, clean = "http://u:hush@h", "http://u:xxxxx@h"
		var log bytes.Buffer
		m := NewMonitor(slog.New(slog.NewTextHandler(&log, nil)))
		ctx := NewContext(t.Context(), m)
		NewRetry(ctx, "asking").Failed(secret, errors.New(secret))
		<-time.After(RetryGrace)
		if p := m.Problems(); len(p) != 1 || p[0].Address != clean || p[0].Cause != clean {
			t.Errorf("problems %+v", p)
		}
		d := DropsOf(ctx, Skipped)
		d.SetExample(secret, secret)
		d.Add(1)
		if strings.Count(log.String(), clean) != 2 {
			t.Errorf("logged %s", &log)
		}
	})
}
