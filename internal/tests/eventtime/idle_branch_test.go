//go:build long

package eventtime

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var overtakeQuiet = runner.WithOption("execution.overtake-quiet-inputs", "true")

const quietInputWarning = "an input without records in this run holds back event time"

// Each run reads an hour of sales from one file. The returns had one record in the first run, and have been idle since.
// With the option, each later run publishes its hour.
func TestScheduledRunsBesideAQuietJoin(t *testing.T) {
	for name, delayed := range map[string]func(stream.Stream[int64]) stream.Stream[int64]{
		"KeepFirstTime": func(returns stream.Stream[int64]) stream.Stream[int64] {
			return pairs(returns, returns, "refunded", 24*time.Hour, stream.KeepFirstTime())
		},
		"AssignEventTime": func(returns stream.Stream[int64]) stream.Stream[int64] {
			return stream.AssignEventTime(returns, "time", watermark.Bounded(24*time.Hour, timeOf))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				sales, returns := f.TempDir(), f.export(f.TempDir(), 3599)
				build := func(j *stream.Job) stream.Stream[int64] {
					quiet := delayed(stream.From(j, "returns", watched(returns), soonIdle))
					return minutes(stream.Union(stream.From(j, "sales", watched(sales), inOrder), quiet))
				}
				var log logText
				for hour, published := range []int{0, 119, 179, 239, 299} {
					f.export(sales, span(int64(hour)*3600, int64(hour+1)*3600)...)
					f.wantCount(published, f.scheduledRun(2, build, overtakeQuiet, log.option()))
					pass(time.Second)
				}
				log.want(t, quietInputWarning, false)
			})
		})
	}
}

// A refund of the third run gives a result for a return of the first. By default the join holds event time for it, and
// the second run warns. With the option, the result is late if the join's sources have Idle.
func TestScheduledRunsOvertakeAQuietJoinOnlyOnRequest(t *testing.T) {
	for _, c := range []struct {
		overtakes, holds, warns bool
		late                    int64
	}{{warns: true}, {overtakes: true, late: 1}, {holds: true}, {overtakes: true, holds: true}} {
		inVirtualTime(t, func(f *fixture) {
			strategy := soonIdle
			if c.holds {
				strategy = inOrder
			}
			var log logText
			run := []runner.Option{log.option()}
			if c.overtakes {
				run = append(run, overtakeQuiet)
			}
			sales, returns, refunds := f.TempDir(), f.export(f.TempDir(), 3599), f.export(f.TempDir(), 3598)
			build := func(j *stream.Job) stream.Stream[int64] {
				a := stream.KeyBy(stream.From(j, "returns", watched(returns), strategy), oneKey)
				b := stream.KeyBy(stream.From(j, "refunds", watched(refunds), strategy), oneKey)
				first := func(a, _ int64) int64 { return a }
				refunded := stream.IntervalJoin(stream.Connect(a, b), "refunded", 0, 24*time.Hour, first, stream.KeepFirstTime())
				return minutes(stream.Union(stream.From(j, "sales", watched(sales), inOrder), refunded))
			}
			var late int64
			for hour := range int64(3) {
				f.export(sales, span(hour*3600, (hour+1)*3600)...)
				if hour == 2 {
					f.export(refunds, 3*3600-1)
				}
				late += f.scheduledRun(2, build, run...)
				log.want(t, quietInputWarning, c.warns && hour > 0)
				pass(time.Second)
			}
			if late != c.late {
				f.Errorf("%+v: %d records are late", c, late)
			}
		})
	}
}

// In each run, the other input ends 100 s after the orders. Neither that nor a run without input overtakes the join,
// which still waits for the payments of the last 15 minutes.
func TestScheduledRunsKeepTheResultsOfAnOuterJoin(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		a, b := f.TempDir(), f.TempDir()
		build := func(j *stream.Job) stream.Stream[int64] {
			orders := stream.From(j, "a", watched(a), inOrder)
			both := stream.Connect(stream.KeyBy(orders, same), stream.KeyBy(about(orders, 90_000), same))
			order := func(a int64, _ *int64) int64 { return a }
			unpaid := stream.LeftIntervalJoin(both, "unpaid", 0, 15*time.Minute, order, stream.KeepFirstTime())
			return minutes(stream.Union(unpaid, stream.From(j, "b", watched(b), inOrder)))
		}
		var late int64
		for hour := range int64(3) {
			f.export(a, span(hour*3600, (hour+1)*3600)...)
			f.export(b, (hour+1)*3600+100)
			late += f.scheduledRun(1, build)
			late += f.scheduledRun(1, build, overtakeQuiet)
		}
		f.wantCount(3*60-16, late)
	})
}

// resumeAfterAPause runs a job whose input has the first minute, and pauses for longer than its Idle timeout of 5 s.
// The input then gets 30 more minutes, one every 2 s. It returns the number of late records.
func (f *fixture) resumeAfterAPause(build func(stream.Stream[int64]) stream.Stream[int64], opts ...runner.Option) int64 {
	dir := f.export(f.TempDir(), span(0, 60)...)
	h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
		return build(stream.From(j, "in", watched(dir), inOrder.Idle(5*time.Second)))
	}, opts...)
	pass(20*time.Second + time.Second/2)
	for minute := int64(1); minute <= 30; minute++ {
		f.export(dir, span(minute*60, (minute+1)*60)...)
		pass(2 * time.Second)
	}
	return h.Status().RecordsLate
}

// One subtask of the assigner gets no records, and holds event time after the pause. The job warns, and the remedy of
// the warning lets the windows close while the records flow.
func TestAssignerWithFewKeysAfterAPause(t *testing.T) {
	for _, idle := range []bool{false, true} {
		inVirtualTime(t, func(f *fixture) {
			strategy, results := inOrder, 0
			if idle {
				strategy, results = inOrder.Idle(5*time.Second), 30
			}
			var log logText
			late := f.resumeAfterAPause(func(in stream.Stream[int64]) stream.Stream[int64] {
				newest := stream.Reduce(stream.KeyBy(in, oneKey), "newest", func(a, b int64) int64 { return max(a, b) })
				return minutes(stream.AssignEventTime(newest, "time", strategy))
			}, log.option())
			f.wantCount(results, late)
			log.want(t, "if the subtask gets no records, add Idle", !idle)
		})
	}
}

// The second key appears 50 s after the pause, and its record takes a second to reach the assigner. All records
// are in order, so none is late, although the other subtask has moved on meanwhile.
func TestAssignerAwaitsANewKeyAfterAPause(t *testing.T) {
	const rare, otherKey = 25 * 60, 4 // The keys 0 and 4 belong to different subtasks.
	inVirtualTime(t, func(f *fixture) {
		late := f.resumeAfterAPause(func(in stream.Stream[int64]) stream.Stream[int64] {
			byKey := stream.KeyBy(in, func(n int64) int64 {
				if n == rare {
					return otherKey
				}
				return 0
			})
			newest := stream.Reduce(byKey, "newest", func(a, b int64) int64 { return max(a, b) })
			slow := stream.Map(newest, func(n int64) int64 {
				if n == rare {
					<-time.After(time.Second)
				}
				return n
			})
			return seconds(stream.AssignEventTime(slow, "time", inOrder))
		})
		f.wantCount(rare, late)
	})
}

// The branch has no record for 50 s after the pause. It holds event time, so its next record is on time, however far it
// is dated back.
func TestAssignerInARareBranchAfterAPause(t *testing.T) {
	for _, datedBack := range []int64{0, 10 * 60} {
		inVirtualTime(t, func(f *fixture) {
			late := f.resumeAfterAPause(func(in stream.Stream[int64]) stream.Stream[int64] {
				rare := stream.Filter(in, func(n int64) bool { return n == 25*60+1 })
				timed := stream.AssignEventTime(about(rare, datedBack), "time", inOrder, stream.Parallelism(1))
				return minutes(stream.Union(in, timed))
			})
			f.wantCount(25-int(datedBack/60), late)
		})
	}
}

// Behind windows too, a subtask without records holds event time.
func TestAssignerWithFewKeysBehindWindowsWarns(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		var log logText
		late := f.resumeAfterAPause(func(in stream.Stream[int64]) stream.Stream[int64] {
			last := windowed(in, window.Tumbling(time.Second), agg.Sum(same))
			return seconds(stream.AssignEventTime(last, "time", inOrder))
		}, log.option())
		f.wantCount(58, late)
		log.want(t, "records arrive but event time stands still", true)
		log.want(t, "if the subtask gets no records, add Idle", true)
	})
}
