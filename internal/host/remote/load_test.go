//go:build long

package remote_test

import (
	"testing"

	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The same rows load first for two joins in a row.
func TestLoadFirstPausesTheStreamAcrossRescaling(t *testing.T) {
	f := newFixture(t)
	orders := newFeed(500).release(500)
	prices := newFeed(500).release(200)
	f.build(func(j *stream.Job) stream.Stream[record] {
		index := func(r record) int64 { return r.Index }
		rows := read(j, "table", prices)
		both := stream.Connect(stream.KeyBy(read(j, "orders", orders), index), stream.KeyBy(rows, index))
		row := func(_, row record) record { return row }
		joined := stream.LatestJoin(both, "join", stream.KeepForever, row, stream.WaitForValue(0), stream.LoadFirst())
		again := stream.Connect(stream.KeyBy(joined, index), stream.KeyBy(rows, index))
		joined = stream.LatestJoin(again, "again", stream.KeepForever, row, stream.WaitForValue(0), stream.LoadFirst())
		return stream.Union(labeled(rows, "table"), labeled(joined, "joined"))
	})
	e := f.start()
	e.awaitRows("table", 200)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()

	f.job.Parallelism, f.host.JobID = 16, "second"
	e = f.start()
	e.checkpoint()
	f.wantRows("joined", nil)
	prices.release(prices.end)
	e.finish()
	f.wantRows("joined", records(orders.end))
}

func TestLoadFirstAtEachStartResumesTheStream(t *testing.T) {
	f := newFixture(t)
	orders, prices := newFeed(300).release(300), newFeed(300).release(300)
	f.build(func(j *stream.Job) stream.Stream[record] {
		index := func(r record) int64 { return r.Index }
		both := stream.Connect(stream.KeyBy(read(j, "orders", orders), index), stream.KeyBy(read(j, "table", prices), index))
		row := func(_, row record) record { return row }
		return labeled(stream.LatestJoin(both, "join", stream.KeepForever, row, stream.WaitForValue(0), stream.LoadFirstAtEachStart()), "joined")
	})
	f.start().finish()
	f.wantRows("joined", records(orders.end))
}

func TestCheckRefusesLiveReads(t *testing.T) {
	f := newFixture(t)
	f.build(func(j *stream.Job) stream.Stream[record] {
		in := read(j, "in", newFeed(0))
		table.Serve(table.Latest(stream.KeyBy(in, record.key), "latest"), "view", nil)
		return in
	})
	_, err := f.job.Check()
	expect.Error(t, err, `operator "view" cannot run on a cluster: it answers live reads`, "compacted topic")
}
