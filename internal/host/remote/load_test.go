//go:build long

package remote_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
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
		joined := stream.LatestJoin(both, "join", stream.KeepForever, row, stream.WaitForValue(0))
		again := stream.Connect(stream.KeyBy(joined, index), stream.KeyBy(rows, index))
		joined = stream.LatestJoin(again, "again", stream.KeepForever, row, stream.WaitForValue(0))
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

func TestLoadAfterARestartResumesTheStream(t *testing.T) {
	f := newFixture(t)
	orders, prices := newFeed(300).release(300), newFeed(300).release(300)
	f.build(func(j *stream.Job) stream.Stream[record] {
		index := func(r record) int64 { return r.Index }
		both := stream.Connect(stream.KeyBy(read(j, "orders", orders), index), stream.KeyBy(read(j, "table", prices), index))
		row := func(_, row record) record { return row }
		return labeled(stream.LatestJoin(both, "join", stream.KeepForever, row, stream.WaitForValue(0)), "joined")
	})
	f.start().finish()
	f.wantRows("joined", records(orders.end))
}

// rowCounter always has a timer that is due. Once reports is true, the timer emits the number of rows.
type rowCounter struct {
	rows    state.Value[int64]
	timers  state.Timers
	reports *atomic.Bool
}

func (rowCounter) ProcessFirst(*stream.Ctx[int64, record], record) error { return nil }

func (r rowCounter) ProcessSecond(*stream.Ctx[int64, record], record) error {
	n, err := r.rows.Get()
	if n == 0 && err == nil {
		err = r.timers.Set(time.Now())
	}
	return errors.Join(err, r.rows.Set(n+1))
}

func (r rowCounter) OnTimer(c *stream.Ctx[int64, record], at time.Time) error {
	if !r.reports.Load() {
		return r.timers.Set(at.Add(time.Millisecond))
	}
	n, err := r.rows.Get()
	c.Emit(record{Index: n})
	return err
}

func TestTimersWaitForTheLoadAfterARestore(t *testing.T) {
	f := newFixture(t)
	orders, prices := newFeed(1).release(1), newFeed(500).release(200)
	var reports atomic.Bool
	f.build(func(j *stream.Job) stream.Stream[record] {
		oneKey := func(record) int64 { return 0 }
		rows := read(j, "table", prices)
		both := stream.Connect(stream.KeyBy(read(j, "orders", orders), oneKey), stream.KeyBy(rows, oneKey))
		counted := stream.CoProcess(both, "count", func(r *state.Registry) rowCounter {
			return rowCounter{state.ValueIn[int64](r, "rows"), state.ProcessingTimers(r), &reports}
		}, stream.LoadFirst())
		return stream.Union(labeled(rows, "table"), labeled(counted, "counted"))
	})
	e := f.start()
	e.awaitRows("table", 200)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()

	reports.Store(true)
	f.host.JobID = "second"
	e = f.start()
	e.checkpoint()
	prices.release(prices.end)
	e.finish()
	f.wantRows("counted", []record{{Index: prices.end}})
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
