package local

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// endlessLedger is a job directory whose ledger takes forever to search.
type endlessLedger struct{ searched []string }

func (l *endlessLedger) RemoveStaleExcept(ctx context.Context, prefix, skip string, _ time.Time) (int, error) {
	if skip != "ledger" {
		<-ctx.Done()
	}
	l.searched = append(l.searched, prefix)
	return 0, ctx.Err()
}

func TestLocalStartDoesNotWaitForTheSearchOfTheLedger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir, start := &endlessLedger{}, time.Now()
		end := removeStale(t.Context(), dir, "job", slog.New(slog.DiscardHandler))
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the start waited %v", waited)
		}
		end()
		if !slices.Equal(dir.searched, []string{"job", "job/ledger"}) {
			t.Errorf("searched %q", dir.searched)
		}
	})
}
