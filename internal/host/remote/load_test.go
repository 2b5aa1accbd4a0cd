//go:build long

package remote_test

import (
	"testing"

	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/stream"
)

func TestLoadFirstPausesTheStreamAcrossRescaling(t *testing.T) {
	f, orders, table := newFixture(t), newFeed(500).release(500), newFeed(500).release(200)
	f.build(func(j *stream.Job) stream.Stream[record] {
		index := func(r record) int64 { return r.Index }
		rows := read(j, "table", table)
		both := stream.Connect(stream.KeyBy(read(j, "orders", orders), index), stream.KeyBy(rows, index))
		joined := stream.LatestJoin(both, "join", stream.KeepForever, func(_, row record) record { return row }, stream.WaitForValue(0), stream.LoadFirst())
		return stream.Union(labeled(rows, "table"), labeled(joined, "joined"))
	})
	e := f.start()
	e.awaitRows("table", 200)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()

	f.job.Parallelism, f.host.JobID = 3, "second"
	e = f.start()
	e.checkpoint()
	f.wantRows("joined", nil)
	table.release(table.end)
	e.finish()
	f.wantRows("joined", records(orders.end))
}
