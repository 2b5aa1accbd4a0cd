//go:build long

package eventtime

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// The assigner gets a record at the end of each minute. When both folders pause at 90, its watermark is still before 60.
func TestAssignerBehindWindowsCountsAgainAfterAPause(t *testing.T) {
	for _, restore := range []bool{false, true} {
		t.Run(fmt.Sprint("restore ", restore), func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				a, b := f.export(f.TempDir(), 59, 90), f.export(f.TempDir(), 90)
				build := func(j *stream.Job) stream.Stream[int64] {
					first := stream.From(j, "a", watched(a), inOrder.Idle(time.Minute))
					second := stream.From(j, "b", watched(b), inOrder)
					last := stream.AggregateAll(first, "last", window.Tumbling(time.Minute), agg.Max(same),
						func(_ window.Span, n int64) int64 { return n })
					timed := stream.AssignEventTime(last, "time", watermark.Monotonous[int64](nil))
					return minutes(stream.Union(timed, second))
				}
				h := f.start(1, build)
				pass(3 * time.Second)
				if restore {
					f.must(h.Stop(f.ctx))
					h = f.start(2, build)
				}
				pass(2 * time.Minute)
				f.export(a, 91)
				pass(3 * time.Second)
				f.export(b, 300)
				pass(3 * time.Second)
				f.export(a, 119, 179, 300)
				pass(3 * time.Second)
				f.wantCount(2, h.Status().RecordsLate)
			})
		})
	}
}

// The files arrive within the idle timeout, but each of the four subtasks gets one less often.
func TestSubtasksOfAHoldingFolderFallIdleTogether(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.TempDir()
		h := f.start(4, func(j *stream.Job) stream.Stream[int64] {
			return minutes(stream.From(j, "held", watched(dir), inOrder.Idle(5*time.Second)))
		})
		const exports = 60
		for i := range int64(exports) {
			f.export(dir, span(i*120, (i+1)*120)...)
			pass(3 * time.Second)
		}
		f.wantCount(2*exports-1, h.Status().RecordsLate)
	})
}

// The sources pause at 1000 and 1100, while the join still waits for the payments of the orders from 100 on.
func TestOuterJoinLosesNoResultWhenInputsPauseAtDifferentTimes(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		a, b := f.export(f.TempDir(), span(0, 1000)...), f.export(f.TempDir(), 1100)
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			orders := stream.From(j, "a", watched(a), inOrder.Idle(time.Minute))
			other := stream.From(j, "b", watched(b), inOrder.Idle(time.Minute))
			both := stream.Connect(stream.KeyBy(orders, same), stream.KeyBy(about(orders, 9000), same))
			order := func(a int64, _ *int64) int64 { return a }
			unpaid := stream.LeftIntervalJoin(both, "unpaid", 0, 15*time.Minute, order, stream.KeepFirstTime())
			return minutes(stream.Union(unpaid, other))
		})
		pass(2*time.Minute + time.Second/2)
		f.export(a, 3000)
		f.export(b, 3000)
		pass(3 * time.Second)
		f.wantCount(17+1, h.Status().RecordsLate)
	})
}

func TestAssignerThatWasIgnoredBeforeAPauseHoldsNothingAfterIt(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.TempDir()
		h := f.start(1, func(j *stream.Job) stream.Stream[int64] {
			all := stream.From(j, "all", watched(dir), inOrder.Idle(time.Minute))
			rare := stream.Filter(all, func(n int64) bool { return n == 0 })
			return minutes(stream.Union(all, stream.AssignEventTime(rare, "time", inOrder.Idle(20*time.Second))))
		})
		for minute := range int64(5) {
			f.export(dir, minute*60)
			pass(10 * time.Second)
		}
		pass(2 * time.Minute)
		f.export(dir, 300, 360)
		pass(3 * time.Second)
		f.wantCount(6, h.Status().RecordsLate)
	})
}
