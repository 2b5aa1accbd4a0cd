//go:build long

package eventtime

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// wantCause runs a job, in which act must cause one late record after a while.
func (f *fixture) wantCause(build pipeline, act func(), cause string) *logText {
	f.Helper()
	log := &logText{}
	h := f.start(1, func(j *stream.Job) stream.Stream[int64] {
		return seconds(stream.Rebalance(stream.Map(stream.Rebalance(build(j)), same)))
	}, log.option())
	pass(time.Minute)
	act()
	pass(time.Minute)
	if late := h.Status().RecordsLate; late != 1 {
		f.Fatalf("got %d late records, want 1", late)
	}
	log.want(f, cause, true)
	return log
}

// pausing returns a split with a record and a watermark at the second first, and a record at second after the gate.
func pausing(first int64, gate *jobtest.Gate, second int64) []jobtest.Item[int64] {
	return []jobtest.Item[int64]{
		jobtest.R(first, first*1000), jobtest.WM[int64](first * 1000), jobtest.Hold[int64](gate),
		jobtest.R(second, second*1000), jobtest.Hold[int64](jobtest.NewGate()),
	}
}

func TestWarningNamesDisorder(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		gate := jobtest.NewGate()
		build := func(j *stream.Job) stream.Stream[int64] {
			return jobtest.Splits(j, "in", time.Second, pausing(100, gate, 50))
		}
		log := f.wantCause(build, gate.Open, "are further out of order than its watermark strategy allows: raise the bound")
		log.want(f, "add Align", true)
	})
}

func TestWarningNamesAnIdleSplit(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		gate := jobtest.NewGate()
		build := func(j *stream.Job) stream.Stream[int64] {
			return jobtest.Splits(j, "in", time.Second, pausing(100, gate, 101), pausing(10, gate, 50))
		}
		f.wantCause(build, gate.Open, "or one of its splits, was idle").want(f, "raise the bound", false)
	})
}

func TestWarningNamesAnIdleFolder(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		ahead, quiet := f.export(f.TempDir(), 100), f.export(f.TempDir(), 10)
		build := func(j *stream.Job) stream.Stream[int64] {
			return stream.Union(stream.From(j, "ahead", watched(ahead), inOrder),
				stream.From(j, "quiet", watched(quiet), soonIdle))
		}
		f.wantCause(build, func() { f.export(quiet, 50) }, `event time moved on while source \"quiet\"`)
	})
}

func TestWarningNamesMixedPartitions(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		gate := jobtest.NewGate()
		build := func(j *stream.Job) stream.Stream[int64] {
			mixed := jobtest.Splits(j, "in", 0, pausing(100, gate, 101), pausing(10, gate, 50)[2:])
			return stream.AssignEventTime(stream.Reduce(stream.KeyBy(mixed, same), "keyed", func(_, n int64) int64 { return n }), "time", inOrder)
		}
		f.wantCause(build, gate.Open, "several partitions or files were mixed before").want(f, "raise the bound", false)
	})
}

func TestWarningDoesNotBlameDisorderForTheWallClock(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		gate := jobtest.NewGate()
		build := func(j *stream.Job) stream.Stream[int64] {
			in := jobtest.Splits(j, "in", 0, pausing(100, gate, 101))
			return stream.AssignEventTime(in, "time", inOrder.FollowWallClock(time.Second))
		}
		f.wantCause(build, gate.Open, "FollowWallClock, raise its lag")
	})
}
