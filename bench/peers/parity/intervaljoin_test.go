package parity

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// joinSpec holds the bounds of an interval join in milliseconds.
type joinSpec struct {
	Lower, Upper                   int64
	LowerExclusive, UpperExclusive bool
}

func intervalJoinCase(r *rand.Rand, i int) testCase {
	spec := joinSpec{Lower: r.Int64N(15) - 10, LowerExclusive: i&1 != 0, UpperExclusive: i&2 != 0}
	// The interval is not empty without the excluded bounds.
	spec.Upper = spec.Lower + r.Int64N(10) + int64(i&1+i>>1&1)
	actions := randomActions(r, 50, 2, 2, 1+r.IntN(3))
	return testCase{Operator: "interval join", Spec: spec, Actions: actions, compare: func(t *testing.T, flink []output) (_, _ []output) {
		return runIntervalJoin(t, spec, actions), flink
	}}
}

var lateSecondTag = stream.NewTag[event]("late second")

func runIntervalJoin(t *testing.T, spec joinSpec, actions []action) (outputs []output) {
	opts := []stream.Option{stream.LateFirstTo(lateTag), stream.LateSecondTo(lateSecondTag)}
	if spec.LowerExclusive {
		opts = append(opts, stream.ExclusiveLower())
	}
	if spec.UpperExclusive {
		opts = append(opts, stream.ExclusiveUpper())
	}
	h := streamtest.NewConnected(t, func(first, second stream.Stream[event]) stream.Stream[string] {
		return stream.IntervalJoin(stream.Connect(stream.KeyBy(first, keyOf), stream.KeyBy(second, keyOf)), "join",
			millis(spec.Lower), millis(spec.Upper), func(a, b event) string { return fmt.Sprint(a.ID, b.ID) }, opts...)
	})
	late, lateSecond := streamtest.Side(h.Harness, lateTag), streamtest.Side(h.Harness, lateSecondTag)
	for i, a := range actions {
		switch at := time.UnixMilli(a.Time); {
		case a.Record == nil && a.Input == 0:
			h.WatermarkFirst(at)
		case a.Record == nil:
			h.WatermarkSecond(at)
		case a.Input == 0:
			h.PushAt(at, *a.Record)
		default:
			h.PushSecondAt(at, *a.Record)
		}
		outputs = take(outputs, i, "main", h.Output, itself)
		outputs = take(take(outputs, i, "late", late, idOf), i, "late second", lateSecond, idOf)
	}
	return outputs
}
