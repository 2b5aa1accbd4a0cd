package remote

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/graph"
)

const (
	// minWindow lets a producer continue while one of its records is in flight.
	minWindow = 2
	// unlimited is the window and the batch size of a fast consumer.
	unlimited = 1 << 60
)

// grant is a consumer's permission for one channel: the producer may begin a step while it has sent
// fewer than Consumed+Window records, in batches of at most Batch records. It replaces earlier grants.
type grant struct {
	Edge     int   `json:"e"`
	From     int   `json:"f"`
	To       int   `json:"t"`
	Consumed int64 `json:"c"`
	Window   int64 `json:"w"`
	Batch    int64 `json:"b"`
}

// firstGrant returns the grant that both ends of a channel assume at the start.
func firstGrant(index int, e graph.CrossEdge, from, to int) grant {
	const records = 16
	return grant{Edge: index, From: from, To: to, Window: max(minWindow, records/int64(e.From.Parallelism)), Batch: 1}
}

// grantInterval is the shortest time between two messages with grants from or to one subtask.
func grantInterval(plan *graph.Plan) time.Duration {
	subtasks := 0
	for _, s := range plan.Stages {
		subtasks += s.Parallelism
	}
	return min(max(time.Duration(subtasks)*time.Millisecond, 20*time.Millisecond), 100*time.Millisecond)
}

// grantHorizon is the work that may be in flight to one subtask. It must exceed the round trip of a
// record and its grant, which includes the host's buffer timeout. A barrier waits for the horizon on
// each edge, so it is shorter in a deep job.
func grantHorizon(plan *graph.Plan, bufferTimeout time.Duration) time.Duration {
	deepest, depth := 1, map[*graph.Stage]int{}
	for _, e := range Edges(plan) {
		depth[e.To] = max(depth[e.To], depth[e.From]+1)
		deepest = max(deepest, depth[e.To])
	}
	return min(max(2*time.Second/time.Duration(deepest), 500*time.Millisecond), time.Second) + 2*bufferTimeout
}

// onSignal calls do after each signal, with a pause between two calls, until ctx ends.
func onSignal(ctx context.Context, signal <-chan struct{}, pause time.Duration, do func()) {
	for ctx.Err() == nil {
		select {
		case <-signal:
			do()
			backoff.Sleep(ctx, pause)
		case <-ctx.Done():
		}
	}
}
