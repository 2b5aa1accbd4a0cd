package worker

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWritersTakeTurnsThatEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := make(writeTurns, 1)
		await := func(want time.Duration) (done func()) {
			t.Helper()
			began := time.Now()
			done = turns.await(t.Context())
			if waited := time.Since(began); waited != want {
				t.Errorf("a writer has waited for %v, want %v", waited, want)
			}
			return done
		}
		await(0)()
		stalled := await(0)
		next := await(maxTurn)
		stalled()
		next()
		turns <- struct{}{} // Other writers keep taking the turn.
		await(maxTurnWait)()
	})
}
