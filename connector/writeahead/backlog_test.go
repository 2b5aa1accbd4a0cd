package writeahead

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowWriterWarnsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		b := backlog{limit: 1, log: slog.New(slog.NewTextHandler(&log, nil))}
		for id := range int64(maxUnconfirmed) {
			b.completed(id + 1)
		}
		start := time.Now()
		for range 3 {
			if err := b.wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		b.confirmed(maxUnconfirmed)
		if err := b.wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if paused := time.Since(start); paused != 3*unconfirmedPause {
			t.Errorf("the writer paused for %v, want %v", paused, 3*unconfirmedPause)
		}
		for _, message := range []string{"slows to one batch per second", "have caught up"} {
			if strings.Count(log.String(), message) != 1 {
				t.Errorf("want %q once in the log:\n%s", message, &log)
			}
		}
	})
}
