package worker

import (
	"context"
	"runtime"
	"time"
)

const (
	turnsPerCPU = 2
	// A writer that takes longer than maxTurn may be waiting for the storage, so it continues without its turn.
	maxTurn = 100 * time.Millisecond
	// maxTurnWait bounds the delay that many such writers cause for the last.
	maxTurnWait = 2 * time.Second
)

// writeTurns lets the subtasks of a process write their snapshots one after another. Each writer needs megabytes of
// buffers, and hundreds that share the CPUs would all hold them until the end.
type writeTurns chan struct{}

func newWriteTurns() writeTurns { return make(writeTurns, turnsPerCPU*runtime.GOMAXPROCS(0)) }

// await waits for a turn, and returns the function that ends it. After maxTurnWait, or once ctx has ended, the caller
// goes on without a turn.
func (t writeTurns) await(ctx context.Context) (done func()) {
	select {
	case t <- struct{}{}:
		expiry := time.AfterFunc(maxTurn, func() { <-t })
		return func() {
			if expiry.Stop() {
				<-t
			}
		}
	case <-time.After(maxTurnWait):
	case <-ctx.Done():
	}
	return func() {}
}
