//go:build long

package remote_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

// cutsWorker allows one restart, and returns the flag that cuts off a worker at its next event.
func (f *fixture) cutsWorker() *atomic.Bool {
	var cut atomic.Bool
	f.host.Restarts = 1
	f.host.Inject = func(testhost.Event) testhost.Fault {
		if cut.Swap(false) {
			return testhost.CutWorker
		}
		return testhost.None
	}
	return &cut
}

// Each of the three readers has one split in the order of time, so any mixing of their records makes some late.
func TestScalingTheVertexOfAnAssignerDropsNothing(t *testing.T) {
	for _, byVertex := range [][]int{{3, 1, 2}, {3, 2, 2}, {3, 5, 2}, {3, 2, 4, 2}, {3, 4, 1, 2}} {
		for _, shared := range []bool{false, true} {
			t.Run(fmt.Sprint(byVertex, shared), func(t *testing.T) {
				f, in := newFixture(t), newFeed(3000)
				in.splits, f.byStage, f.job.ShareVertices = 3, byVertex, &shared
				f.build(func(j *stream.Job) stream.Stream[record] {
					s := stream.From(j, "in", in)
					if len(byVertex) == 4 {
						s = stream.AsyncMap(s, "call", func(_ context.Context, r record) (record, error) { return r, nil })
					}
					return sum(stream.AssignEventTime(s, "time", inOrder()))
				})
				cut := f.cutsWorker()
				e := f.start()
				in.release(1500)
				e.awaitRows(sums, keys)
				if byVertex[len(byVertex)-2] <= 2 {
					e.await("the gauges", func() bool { return e.Gauge(0, "time_subtask_2", "records_in") == int64(500) })
				}
				cut.Store(true)
				e.checkpoint()
				in.release(in.end)
				e.finish()
				f.wantRows(sums, sumsOf(in.end))
			})
		}
	}
}

func TestAssignerKeepsSplitsApartThroughARestart(t *testing.T) {
	f, in := newFixture(t), newFeed(7000)
	in.splits = 7
	f.build(func(j *stream.Job) stream.Stream[record] {
		return sum(stream.AssignEventTime(stream.From(j, "in", in), "time", inOrder()))
	})
	cut := f.cutsWorker()
	e := f.start()
	in.release(3500)
	e.awaitRows(sums, keys)
	cut.Store(true)
	e.checkpoint()
	in.release(in.end)
	e.finish()
	f.wantRows(sums, sumsOf(in.end))
}
