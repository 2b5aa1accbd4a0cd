package remote

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/remote/frame"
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
	Edge, From, To          int
	Consumed, Window, Batch int64
	// Rejoined is the value for stage.Channel.Rejoined.
	Rejoined int64
}

// grantList is encoded as varints in Base64. A wide edge has several grants per channel and second, which
// would overload the master as JSON objects.
type grantList []grant

func (l grantList) MarshalText() ([]byte, error) {
	var data []byte
	for _, g := range l {
		for _, v := range [...]int64{int64(g.Edge), int64(g.From), int64(g.To), g.Consumed, g.Window, g.Batch, g.Rejoined} {
			data = binary.AppendUvarint(data, uint64(v))
		}
	}
	return base64.StdEncoding.AppendEncode(nil, data), nil
}

func (l *grantList) UnmarshalText(text []byte) error {
	data, err := base64.StdEncoding.AppendDecode(nil, text)
	for err == nil && len(data) > 0 {
		var fields [7]int64
		for i := range fields {
			v, n := binary.Uvarint(data)
			if n <= 0 {
				return fmt.Errorf("%w: a grant is incomplete", frame.ErrMalformed)
			}
			fields[i], data = int64(v), data[n:]
		}
		*l = append(*l, grant{int(fields[0]), int(fields[1]), int(fields[2]), fields[3], fields[4], fields[5], fields[6]})
	}
	return err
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
