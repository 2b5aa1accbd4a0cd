//go:build long

package eventtime

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// slowly makes a backlog outlast many watermark intervals.
func slowly(s numbers) numbers {
	return stream.Map(s, func(n int64) int64 {
		<-time.After(time.Millisecond)
		return n
	})
}

// unshuffled has ways from a source to an assigner on which the splits stay apart.
var unshuffled = map[string]func(numbers) numbers{
	"map": slowly,
	"call": func(s numbers) numbers {
		return slowly(stream.AsyncMap(s, "call", func(_ context.Context, n int64) (int64, error) { return n, nil }))
	},
	"branches": func(s numbers) numbers {
		even := stream.Filter(s, func(n int64) bool { return n%2 == 0 })
		odd := stream.Filter(s, func(n int64) bool { return n%2 == 1 })
		return stream.Map(stream.Union(even, slowly(stream.AsyncMap(odd, "call", func(_ context.Context, n int64) (int64, error) { return n, nil }))), same)
	},
	"one subtask": func(s numbers) numbers { return stream.Map(slowly(s), same, stream.Parallelism(1)) },
}

// exportLogs adds files that each have every second of the same hour, and returns the number of their records.
func (f *fixture) exportLogs(dir string, logs int, hour int64) (records int64) {
	for log := range int64(logs) {
		f.export(dir, span(hour*3600+log, (hour+1)*3600)...)
		records += 3600 - log
	}
	return records
}

func (f *fixture) wantTotal(want int64) {
	f.Helper()
	var total int64
	for _, n := range f.out.Values() {
		total += n
	}
	if total != want {
		f.Fatalf("the windows have counted %d records, want %d", total, want)
	}
}

func TestAssignerKeepsOverlappingFilesApart(t *testing.T) {
	for name, way := range unshuffled {
		for _, parallelism := range []int{1, 2, 8} {
			t.Run(fmt.Sprint(name, parallelism), func(t *testing.T) {
				inVirtualTime(t, func(f *fixture) {
					dir := f.TempDir()
					records := f.exportLogs(dir, 5, 0)
					f.start(parallelism, func(j *stream.Job) numbers {
						return minutes(stream.AssignEventTime(way(stream.From(j, "in", watched(dir))), "time", inOrder))
					})
					pass(time.Minute)
					f.wantTotal(records - 5*60) // The last minute is open.
					next := f.exportLogs(dir, 5, 1)
					pass(time.Minute)
					f.wantTotal(records + next - 5*60)
				})
			})
		}
	}
}

// The reader that ends last stays active. In the first case, it has read the older file.
func TestAssignerReachesTheEndOfTheNewestFile(t *testing.T) {
	for _, parallelism := range []int{2, 16} {
		for _, files := range [][2][]int64{{span(0, 3600), span(3600, 3800)}, {span(0, 200), span(200, 3800)}} {
			inVirtualTime(t, func(f *fixture) {
				dir := f.export(f.export(t.TempDir(), files[0]...), files[1]...)
				f.start(parallelism, func(j *stream.Job) numbers {
					return minutes(stream.AssignEventTime(slowly(stream.From(j, "in", watched(dir))), "time", inOrder))
				})
				pass(time.Minute)
				f.wantTotal(3780)
			})
		}
	}
}

// Each subtask of the union sees only one subtask of the assigner.
func TestUnionReachesTheEndOfTheNewestFile(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.export(f.export(f.TempDir(), span(0, 3600)...), span(3600, 3800)...)
		other := f.export(f.TempDir(), 7200)
		f.start(2, func(j *stream.Job) numbers {
			assigned := stream.AssignEventTime(slowly(stream.From(j, "in", watched(dir))), "time", inOrder)
			return minutes(stream.Map(stream.Union(assigned, stream.From(j, "other", watched(other), inOrder)), same))
		})
		pass(time.Minute)
		f.wantTotal(3780)
	})
}

// A file that appears while another is read can have older records than the end of that one.
func TestAssignerWaitsForTheNextListing(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.export(t.TempDir(), span(0, 600)...)
		f.start(1, func(j *stream.Job) numbers {
			return minutes(stream.AssignEventTime(stream.From(j, "in", watched(dir)), "time", inOrder))
		})
		pass(time.Millisecond)
		f.export(dir, span(1, 600)...)
		pass(time.Minute)
		f.wantTotal(540 + 539)
	})
}

func TestAssignerKeepsFilesApartThroughRestores(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.TempDir()
		records := f.exportLogs(dir, 6, 0)
		build := func(j *stream.Job) numbers {
			return minutes(stream.AssignEventTime(slowly(stream.From(j, "in", watched(dir))), "time", inOrder))
		}
		for _, parallelism := range []int{1, 2, 1, 3} {
			h := f.start(parallelism, build)
			pass(1500 * time.Millisecond)
			f.must(h.Stop(f.ctx))
		}
		f.start(4, build)
		pass(time.Minute)
		f.wantTotal(records - 6*60)
	})
}

func TestAssignerKeepsFilesApartOnTheTestHost(t *testing.T) {
	f, dir := &fixture{T: t}, t.TempDir()
	want := f.exportLogs(dir, 5, 0)
	var total int64
	for _, n := range runOnTestHost(t, "", func(j *stream.Job) numbers {
		called := stream.AsyncMap(stream.From(j, "in", files(dir)), "call", func(_ context.Context, n int64) (int64, error) { return n, nil })
		return minutes(stream.AssignEventTime(called, "time", inOrder))
	}) {
		total += n
	}
	if total != want {
		t.Errorf("the windows have counted %d records, want %d", total, want)
	}
}

func TestAssignerKeepsPartitionsApart(t *testing.T) {
	f := newFixture(t, 2)
	f.put("a", 0, span(0, 300)...)
	f.put("a", 1, span(0, 300)...)
	f.must(f.start(1, func(j *stream.Job) numbers {
		j.WatermarkInterval(time.Millisecond)
		return minutes(stream.AssignEventTime(slowly(stream.From(j, "a", f.topic("a", kafka.Until(kafka.Latest())))), "time", inOrder))
	}).Wait())
	f.wantTotal(600)
}

// assignedPositives applies a strategy to the positive records of the topic a.
func (f *fixture) assignedPositives(w watermark.Strategy[int64]) pipeline {
	return func(j *stream.Job) numbers {
		all := f.from(j, "a", f.topic("a"), watermark.Strategy[int64]{})
		return assigned(w)(stream.Filter(all, func(n int64) bool { return n > 0 }))
	}
}

// Partition 1 is empty, and a filter removes the records of partition 2.
func TestAssignerIgnoresPartitionsThatPassOnNothing(t *testing.T) {
	f := newFixture(t, 3)
	f.put("a", 0, 10, 20)
	f.put("a", 2, -1, -2)
	f.start(1, f.assignedPositives(inOrder))
	f.want(10)
}

func TestAssignerRestoresTheWatermarkOfEachPartition(t *testing.T) {
	f := newFixture(t, 2)
	build := f.assignedPositives(inOrder)
	run := func(parallelism int) {
		if late := f.scheduledRun(parallelism, build); late != 0 {
			t.Fatalf("%d records are late", late)
		}
	}
	f.put("a", 0, 10, 100)
	f.put("a", 1, 11, 20)
	run(2)
	f.want(10, 11)
	f.put("a", 0, 200) // The quiet partition holds event time.
	run(1)
	f.put("a", 1, 30, 300)
	run(3)
	f.want(10, 11, 20, 30, 100)
}

func TestQuietPartitionOfAnAssignerFallsIdle(t *testing.T) {
	f := newFixture(t, 2)
	f.put("a", 0, 10, 20)
	f.put("a", 1, 11)
	f.start(1, f.assignedPositives(inOrder.Idle(200*time.Millisecond)))
	f.want(10, 11)
}
