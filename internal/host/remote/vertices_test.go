//go:build long

package remote_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// fanOut builds a job with a source, n stages after it, and a sink.
func (f *fixture) fanOut(n int) {
	f.build(func(j *stream.Job) stream.Stream[record] {
		in := read(j, "in", newFeed(0))
		all := in
		for i := range n {
			all = stream.Union(all, stream.Process(stream.KeyBy(in, record.key), fmt.Sprint("count", i), newCounter))
		}
		return all
	})
}

func TestOnlyALargeJobSharesVertices(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		stages          int
		share           *bool
		vertices, links int
	}{{64, nil, 64, 125}, {65, nil, 3, 3}, {65, new(false), 65, 127}, {4, new(true), 3, 3}} {
		f.fanOut(c.stages - 2)
		f.job.ShareVertices = c.share
		layout, err := f.job.Check()
		f.must(err)
		if len(layout.Vertices) != c.vertices || len(layout.Links) != c.links {
			t.Errorf("got %d vertices and %d links, want %+v", len(layout.Vertices), len(layout.Links), c)
		}
	}
}

// The jar fixes the vertices, whatever its installed binary would choose.
func TestChildrenFollowTheLayoutOfTheHost(t *testing.T) {
	f, in := newFixture(t), newFeed(200).release(200)
	f.countAndSum(in)
	f.job.ShareVertices = new(false)
	f.inSlot = func(_ int, job *remote.Job) { job.ShareVertices = new(true) }
	f.start().finish()
	f.wantCountsAndSums(in.end)
}

func TestABlockedStageDoesNotStopItsNeighbor(t *testing.T) {
	f, in := newFixture(t), newFeed(5000).release(5000)
	f.job.ShareVertices, f.job.Checkpoint.Interval = new(true), 0
	var counted atomic.Int64
	proceed := make(chan struct{})
	f.build(func(j *stream.Job) stream.Stream[record] {
		blocked := stream.Map(stream.Rebalance(read(j, "other", newFeed(in.end).release(in.end))), func(r record) record {
			select {
			case <-proceed:
			case <-f.ctx.Done():
			}
			return r
		})
		return stream.Union(labeled(blocked, "blocked"), tap(count(read(j, "in", in)), &counted))
	})
	e := f.start()
	e.await("the neighbor has all its records", func() bool { return counted.Load() == in.end })
	close(proceed)
	e.finish()
	f.wantRows("blocked", records(in.end))
	f.wantRows(counts, countsOf(in.end))
}

func rowsOf(in stream.Stream[record]) table.Table[int64, record] {
	return table.Latest(stream.KeyBy(in, func(r record) int64 { return r.Index }), "rows")
}

func TestSharedVerticesRestoreTablesWithDifferentKeyGroups(t *testing.T) {
	f, in := newFixture(t), newFeed(300)
	define := func(ids ...string) {
		f.build(func(j *stream.Job) stream.Stream[record] {
			all := read(j, "in", in)
			rows := rowsOf(all)
			for _, id := range ids {
				all = stream.Union(all, labeled(stream.Map(table.Changes(rows, id), func(c table.Change[int64, record]) record { return *c.New }), id))
			}
			return all
		})
	}
	runUntil := func(released int, share bool) {
		in.release(int64(released))
		f.job.ShareVertices, f.host.JobID = &share, fmt.Sprint(released)
		e := f.start()
		e.awaitRows("", released)
		f.must(e.Request(frame.Stop, savepointURL+f.host.JobID))
		e.finish()
	}
	define("old")
	f.job.MaxParallelism = 7
	runUntil(100, true)
	layout, err := f.job.Check()
	f.must(err)
	if n := len(layout.Plan.Stages); n != 3 {
		t.Errorf("the job has %d stages, want 3 with the table and its changes in one", n)
	}

	define("old", "new")
	f.job.MaxParallelism = 0 // The new operator has a stage of its own, and gets 128 key groups.
	runUntil(200, false)

	f.job.ShareVertices, f.job.Parallelism = new(true), 3
	f.host.JobID = "last"
	in.release(in.end)
	f.start().finish()
	f.wantRows("old", records(in.end))
	f.wantRows("new", records(in.end))
}

// This is the move that docs/operate/flink.md describes.
func TestAJobWithAViewMovesToTheHost(t *testing.T) {
	f, in := newFixture(t), newFeed(4*keys+10).release(4*keys)
	broker := kafkatest.Start(t)
	broker.CreateTopic("totals", 2)
	brokers := kafka.Brokers(broker.Addr())
	define := func(publish func(table.Table[int64, int64])) {
		f.build(func(j *stream.Job) stream.Stream[record] {
			all := read(j, "in", in)
			publish(table.GroupBy(rowsOf(all), "totals", record.key, agg.Sum(record.value)))
			return all
		})
	}
	define(func(totals table.Table[int64, int64]) { table.Serve(totals, "view", nil) })
	job, e := f.startEmbedded()
	e.awaitRows("", 4*keys)
	_, err := job.StopWithSavepoint(f.ctx, "save://bucket/embedded")
	f.must(err)
	e.finish()

	define(func(totals table.Table[int64, int64]) {
		table.To(totals, "topic", kafka.TableSink("totals", codec.Int64(), codec.Int64(), brokers))
	})
	f.start().wantFailure(true, `"view"`, "--allow-non-restored-state")
	f.job.Restore.AllowNonRestoredState = true
	in.release(in.end)
	f.start().finish()
	f.wantRows("", records(in.end)) // The job has read no record again.

	view := table.NewView[int64, int64]()
	service, err := runner.Start(f.ctx, "service", func(j *stream.Job) {
		table.Serve(table.From(j, "totals", kafka.TableSource("totals", codec.Int64(), codec.Int64(), brokers)), "view", view)
	})
	f.must(err)
	t.Cleanup(func() { <-service.Done() })
	f.must(view.Sync(f.ctx))
	got := make([]int64, keys)
	for key := range got {
		got[key], _, err = view.Get(f.ctx, int64(key))
		f.must(err)
	}
	// Most keys have not changed since the move.
	want := append(slices.Repeat([]int64{5}, 10), slices.Repeat([]int64{4}, keys-10)...)
	if !slices.Equal(got, want) {
		t.Errorf("the service has the totals %v, want %v", got, want)
	}
}
