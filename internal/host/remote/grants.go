package remote

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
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
// fewer than Consumed+Window records, in batches of at most Batch records. That limit then advances at Rate,
// but never beyond one Window of room. A grant holds until the next grant replaces it.
type grant struct {
	Edge, From, To          int
	Consumed, Window, Batch int64
	// Rate is in records per minute.
	Rate int64
	// Behind is true unless the consumer keeps up with its input. It then confirms the records that it consumes, so
	// Rate applies only if no further grant arrives within the horizon.
	Behind bool
	// Rejoined is the value for stage.Channel.Rejoined.
	Rejoined int64
	// Spare is the number of records that the consumer could take beyond Window, which grows only gradually.
	Spare int64
	// Slow is true if the cost of records, in the consumer or after it, limits Window. Otherwise a producer
	// waits only for the round trip of grants, which says nothing about the rate that the job can reach.
	Slow bool
}

// grantList is encoded as varints in Base64. Under back-pressure, a wide edge has several grants per channel and
// second, which would overload the master as JSON objects.
type grantList []grant

func (l grantList) MarshalText() ([]byte, error) {
	var data []byte
	for _, g := range l {
		for _, v := range [...]int64{
			int64(g.Edge), int64(g.From), int64(g.To), g.Consumed, g.Window, g.Batch,
			g.Rate, bit(g.Behind), g.Rejoined, g.Spare, bit(g.Slow),
		} {
			data = binary.AppendUvarint(data, uint64(v))
		}
	}
	return base64.StdEncoding.AppendEncode(nil, data), nil
}

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

func (l *grantList) UnmarshalText(text []byte) error {
	data, err := base64.StdEncoding.AppendDecode(nil, text)
	for err == nil && len(data) > 0 {
		var fields [11]int64
		for i := range fields {
			v, n := binary.Uvarint(data)
			if n <= 0 {
				return fmt.Errorf("%w: a grant is incomplete", frame.ErrMalformed)
			}
			fields[i], data = int64(v), data[n:]
		}
		*l = append(*l, grant{
			int(fields[0]), int(fields[1]), int(fields[2]), fields[3], fields[4], fields[5],
			fields[6], fields[7] != 0, fields[8], fields[9], fields[10] != 0,
		})
	}
	return err
}

// firstGrant returns the grant that both ends of a channel assume at the start.
// tables is the result of tableStages.
func firstGrant(index int, e graph.CrossEdge, from, to int, tables map[*graph.Stage]bool) grant {
	const records, rows = 16, 256
	g := grant{Edge: index, From: from, To: to, Window: max(minWindow, records/int64(e.From.Parallelism)), Batch: 1}
	g.Behind = true
	if tables[e.To] {
		g.Window = max(minWindow, rows/int64(e.From.Parallelism))
		g.Batch = g.Window / 2
	}
	return g
}

// tableStages returns the stages in and after which the job only computes and publishes tables. Their windows start
// larger and grow faster, because the functions of tables do not call other systems, and their operators do not
// put off the work for a row.
func tableStages(plan *graph.Plan) map[*graph.Stage]bool {
	publishes := func(n *graph.Node) bool { return n.Kind == "table-sink-rows" }
	other := func(n *graph.Node) bool {
		return n.Rows == graph.NoRows && !publishes(n) && (n.Role != graph.Sink || !publishes(n.Inputs[0].From))
	}
	tables := map[*graph.Stage]bool{}
	for _, s := range slices.Backward(plan.Stages) {
		tables[s] = !slices.ContainsFunc(s.Nodes, other) && !slices.ContainsFunc(s.Outputs, func(e graph.CrossEdge) bool { return !tables[e.To] })
	}
	return tables
}

// grantInterval is the shortest time between two messages with grants from or to one task of the host.
func grantInterval(parallelism []int) time.Duration {
	tasks := 0
	for _, n := range parallelism {
		tasks += n
	}
	return min(max(time.Duration(tasks)*time.Millisecond, 20*time.Millisecond), 100*time.Millisecond)
}

// grantLimits are the constants of the grants in one attempt. A barrier waits for the records on all edges ahead of
// a slow function, so a deep job has lower limits for each edge.
type grantLimits struct {
	// interval is the grantInterval.
	interval time.Duration
	// horizon is the work that may be in flight to one subtask. It must exceed the round trip of a record and its
	// grant, which includes the host's buffer timeout.
	horizon time.Duration
	// outputWindows replaces the constant of that name outside the tableStages. Until the first grant of a slow
	// function has reached the sources, the factors of all stages multiply.
	outputWindows float64
}

// grantLimitsOf returns the limits of a plan. tables is the result of tableStages.
func grantLimitsOf(plan *graph.Plan, tables map[*graph.Stage]bool, interval, bufferTimeout time.Duration) grantLimits {
	deepest, deepestFunction := 1, 1
	for s, depth := range plan.Depths() {
		deepest = max(deepest, depth)
		if !tables[s] {
			deepestFunction = max(deepestFunction, depth)
		}
	}
	horizon := min(max(2*time.Second/time.Duration(deepest), 500*time.Millisecond), time.Second)
	roundTrip := max(5*interval, 200*time.Millisecond)
	horizon = min(horizon, max(3*time.Second/time.Duration(deepestFunction), roundTrip))
	return grantLimits{interval, horizon + 2*bufferTimeout, math.Pow(outputWindows, min(1, 2/float64(deepestFunction)))}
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
