//go:build long

package eventtime

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

func TestChainedJoinsRecoverFromQuietMoments(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.export(f.TempDir(), span(0, 1200)...)
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			from := func(id string, earlier int64) stream.Stream[int64] {
				return about(stream.From(j, id, watched(dir), inOrder.Idle(4*time.Second)), earlier)
			}
			paid := pairs(from("orders", 0), from("payments", 600), "paid", 15*time.Minute, stream.KeepFirstTime())
			return pairs(paid, from("shipments", 900), "shipped", time.Hour)
		})
		pass(time.Second / 2) // All three sources find a file in the same scan.
		for at := int64(1200); at < 3600; at += 120 {
			pass(10 * time.Second)
			f.export(dir, span(at, at+120)...)
		}
		pass(10 * time.Second)
		f.wantCount(3600-900, h.Status().RecordsLate)
	})
}

func TestAllPathsWakeUpWithTheirSource(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.TempDir()
		h := f.start(4, func(j *stream.Job) stream.Stream[int64] {
			direct := stream.From(j, "events", watched(dir), inOrder)
			first := stream.Dedupe(stream.KeyBy(direct, same), "first", time.Hour)
			return minutes(stream.Union(direct, stream.Dedupe(stream.KeyBy(first, same), "second", time.Hour)))
		})
		for at := int64(0); at < 3000; at += 120 {
			f.export(dir, span(at, at+120)...)
			pass(3 * time.Second)
		}
		f.wantCount(49, h.Status().RecordsLate)
	})
}

func TestDelaysCountBetweenScheduledRuns(t *testing.T) {
	for name, delayed := range map[string]func(stream.Stream[int64]) stream.Stream[int64]{
		"KeepFirstTime": func(all stream.Stream[int64]) stream.Stream[int64] {
			return pairs(all, about(all, 600), "paid", 15*time.Minute, stream.KeepFirstTime())
		},
		"AssignEventTime": func(all stream.Stream[int64]) stream.Stream[int64] {
			return stream.AssignEventTime(about(all, 600), "ordered", inOrder)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				dir := f.TempDir()
				build := func(j *stream.Job) stream.Stream[int64] {
					all := stream.From(j, "events", watched(dir), inOrder)
					return pairs(delayed(all), all, "shipped", time.Hour)
				}
				var late int64
				for hour := int64(1); hour <= 3; hour++ {
					f.export(dir, span(hour*3600, (hour+1)*3600)...)
					late += f.scheduledRun(2, build)
					late += f.scheduledRun(3, build) // This run has no input.
				}
				f.wantCount(3*3600-600, late)
			})
		})
	}
}

func TestWatchedFolderHoldsEventTime(t *testing.T) {
	for _, strategy := range []watermark.Strategy[int64]{inOrder, inOrder.Idle(time.Hour)} {
		inVirtualTime(t, func(f *fixture) {
			orders, payments := f.export(f.TempDir(), span(0, 7200)...), f.export(f.TempDir(), span(0, 3600)...)
			build := func(j *stream.Job) stream.Stream[int64] {
				return minutes(pairs(stream.From(j, "orders", watched(orders), strategy),
					stream.From(j, "payments", watched(payments), strategy), "paid", time.Minute))
			}
			f.wantCount(59, f.scheduledRun(2, build))
			f.wantCount(59, f.scheduledRun(16, build))
			f.export(payments, span(3600, 7200)...)
			f.wantCount(119, f.scheduledRun(3, build))
		})
	}
}

func TestIdleEndsTheHoldOfAFolder(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		ahead, quiet := f.export(f.TempDir(), span(0, 600)...), f.export(f.TempDir(), span(0, 120)...)
		build := func(j *stream.Job) stream.Stream[int64] {
			return minutes(stream.Union(stream.From(j, "ahead", watched(ahead), inOrder),
				stream.From(j, "quiet", watched(quiet), inOrder.Idle(time.Hour))))
		}
		for _, windows := range []int{1, 1, 9} {
			f.wantCount(windows, f.scheduledRun(2, build))
			pass(40 * time.Minute)
		}
	})
}

func TestHoldingFolderDoesNotStallAnAssigner(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		ahead, dir := f.export(f.TempDir(), 9000), f.TempDir()
		build := func(j *stream.Job) stream.Stream[int64] {
			timed := stream.AssignEventTime(stream.From(j, "held", watched(dir)), "time", inOrder)
			return minutes(stream.Union(timed, stream.From(j, "ahead", watched(ahead), inOrder)))
		}
		h := f.start(4, build)
		for i := range int64(10) {
			f.export(dir, span(i*120, (i+1)*120)...)
			pass(5 * time.Second) // Two scans, and the check that the file does not grow.
			f.wantCount(int(2*i+1), h.Status().RecordsLate)
		}
		f.must(h.Stop(f.ctx))
		f.export(dir, span(1200, 1320)...)
		f.wantCount(21, f.scheduledRun(3, build))
	})
}

// The event time of the last file waits for the next scan.
func TestRestoreKeepsTheEventTimeOfFinishedFiles(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.export(f.TempDir(), span(0, 3600)...)
		build := func(j *stream.Job) stream.Stream[int64] {
			return minutes(stream.From(j, "events", files(dir, file.Watch(time.Minute)), inOrder))
		}
		h := f.start(2, build)
		pass(time.Second)
		f.must(h.Stop(f.ctx))
		f.wantCount(0, 0)
		f.wantCount(59, f.scheduledRun(1, build))
	})
}

// publish writes the windows of two inputs as a table.
func publish(a, b stream.Stream[int64], rows *collect.Sink[connector.Upsert[int64, int64]]) stream.Stream[int64] {
	sums := seconds(stream.Union(a, b))
	table.To(table.Latest(stream.KeyBy(sums, same), "latest"), "rows", rows)
	return sums
}

func TestDrainAfterARestoreWritesTheTable(t *testing.T) {
	f := newFixture(t, 1)
	f.put("a", 0, 1, 2)
	f.put("b", 0, 3, 4, 5)
	rows := collect.NewExactlyOnce[connector.Upsert[int64, int64]]()
	topic := f.topic("a", kafka.Until(kafka.Latest()))
	history := source(topic)
	build := func(j *stream.Job) stream.Stream[int64] {
		return publish(f.from(j, "a", history, inOrder), f.from(j, "b", f.topic("b"), inOrder), rows)
	}
	f.scheduledRun(2, build)
	before := rows.Len()
	history = unreachable{topic} // The drain thus precedes the second end of this source.
	h := f.start(2, build)
	f.must(h.WaitRunning(f.ctx))
	f.must(h.Stop(f.ctx))
	f.drain(f.start(3, build))
	if before != 4 || rows.Len() != 5 {
		t.Fatalf("got %d rows before the drain and %d after it, want 4 and 5", before, rows.Len())
	}
}

// The snapshot has the members finished, delay, input_time and loaded_once. Its folder has read a file up to 3000, and
// the next scan had not released that time.
func TestGoldenEventTimeWithoutSplits(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir, empty := f.TempDir(), f.TempDir()
		rows := collect.New[connector.Upsert[int64, int64]]()
		build := func(j *stream.Job) stream.Stream[int64] {
			chain := hybrid.Then(hybrid.New(files(empty)), files(dir, file.Watch(time.Minute)))
			all := stream.From(j, "events", chain, inOrder)
			earlier := stream.AssignEventTime(about(all, 600), "earlier", inOrder)
			return publish(stream.Union(all, earlier), stream.From(j, "bounded", files(empty), inOrder), rows)
		}
		path := golden.Copy(f.T, "testdata/finished", func() string {
			f.export(dir, 2000, 2500, 3000)
			h := f.start(1, build)
			pass(time.Second)
			path, err := h.StopWithSavepoint(f.ctx, f.TempDir())
			f.must(err)
			return path
		})
		f.dir, f.out = f.TempDir(), collect.New[int64]()
		f.wantCount(3, f.scheduledRun(2, build, runner.WithRestore(path)))
		f.want(1400, 1900, 2000) // The window at 2500 waits for the assigner, which is at 2400.
	})
}
