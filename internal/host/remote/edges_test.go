//go:build long

package remote_test

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// router labels each record with the input on which it has arrived.
type router struct{ second stream.Tag[record] }

func (router) ProcessFirst(ctx *stream.Ctx[int64, record], r record) error {
	r.Label = "first"
	ctx.Emit(r)
	return nil
}

func (p router) ProcessSecond(ctx *stream.Ctx[int64, record], r record) error {
	r.Label = "second"
	stream.EmitTo(ctx, p.second, r)
	return nil
}

// lookup sets the value of each record to the index of the broadcast record with its key.
type lookup struct{ indexes state.Broadcast[int64, int64] }

func (l lookup) Process(ctx *stream.Ctx[int64, record], r record) (err error) {
	r.Label = "found"
	r.Value, _, err = l.indexes.Get(r.Key)
	ctx.Emit(r)
	return err
}

func (l lookup) ProcessBroadcast(ctx *stream.Ctx[int64, record], r record) error {
	r.Label = "stored"
	ctx.Emit(r)
	return l.indexes.Put(r.Key, r.Index)
}

func TestEveryKindOfEdge(t *testing.T) {
	f := newFixture(t)
	in := newFeed(400).release(200)
	other := newFeed(100).release(100)
	f.job.Parallelism = 3
	f.build(func(j *stream.Job) stream.Stream[record] {
		s, tag := read(j, "in", in), stream.NewTag[record]("second")
		routed := stream.CoProcess(stream.Connect(stream.KeyBy(s, record.key), stream.KeyBy(read(j, "other", other), record.key)),
			"route", func(*state.Registry) router { return router{tag} })
		return stream.Union(
			labeled(s, "forward"),
			labeled(stream.Rebalance(s), "rebalance"),
			labeled(stream.Broadcast(s), "broadcast"),
			labeled(stream.ToOne(s), "one"),
			labeled(stream.PartitionBy(s, func(r record, n int) int { return int(r.Index) % n }), "custom"),
			labeled(stream.Union(s, stream.Rebalance(s)), "twice"),
			labeled(s, "narrow", stream.Parallelism(2)),
			labeled(s, "same", stream.Parallelism(3)),
			labeled(stream.Broadcast(s), "wide", stream.Parallelism(4)),
			routed, stream.SideOutput(routed, tag))
	})
	e := f.start()
	e.awaitRows("forward", 200)
	in.release(in.end)
	e.finish()
	for label, copies := range map[string]int{
		"forward": 1, "rebalance": 1, "broadcast": 3, "one": 1, "custom": 1, "twice": 2, "narrow": 1, "same": 1, "wide": 4, "first": 1,
	} {
		f.wantRows(label, slices.Repeat(records(in.end), copies))
	}
	f.wantRows("second", records(other.end))
}

func TestBroadcastStateSurvivesARestart(t *testing.T) {
	f := newFixture(t)
	in := newFeed(200)
	table := newFeed(keys).release(keys)
	f.build(func(j *stream.Job) stream.Stream[record] {
		both := stream.Connect(stream.KeyBy(read(j, "in", in), record.key), stream.Broadcast(read(j, "table", table)))
		return stream.KeyedBroadcastProcess(both, "lookup", func(r *state.Registry) lookup {
			return lookup{state.BroadcastIn[int64, int64](r, "indexes")}
		})
	})
	f.host.Restarts = 1
	f.host.Inject = func(e testhost.Event) testhost.Fault {
		if e.Attempt == 2 {
			in.release(in.end)
		} else if len(f.out.labeled("stored")) == 2*keys {
			return testhost.CutWorker
		}
		return testhost.None
	}
	f.start().finish()
	want := records(in.end)
	for i := range want {
		want[i].Value = want[i].Key
	}
	f.wantRows("found", want)
	f.wantRows("stored", slices.Repeat(records(keys), 2))
}

func TestEventsOfAHybridSource(t *testing.T) {
	f := newFixture(t)
	first := newFeed(400).release(400)
	second := newFeed(800).release(600)
	second.first = first.end
	f.build(func(j *stream.Job) stream.Stream[record] {
		return count(stream.From(j, "in", hybrid.Then(hybrid.New(first), second)))
	})
	e := f.start()
	e.awaitRows(counts, 600)
	second.release(second.end)
	e.finish()
	f.wantRows(counts, countsOf(second.end))
}

// The split travels to its reader in a command, and returns to the master with each acknowledgment.
func TestControlMessageOfSeveralPieces(t *testing.T) {
	f, in := newFixture(t), newFeed(100).release(50)
	in.splits = 1
	in.padding = 1 << 20
	f.job.Checkpoint.Interval = 0
	f.build(func(j *stream.Job) stream.Stream[record] { return count(read(j, "in", in)) })
	e := f.start()
	e.await("the first records were committed", func() bool {
		e.checkpoint()
		return len(f.out.labeled(counts)) > 0
	})
	in.release(in.end)
	e.finish()
	f.wantRows(counts, countsOf(in.end))
	if traffic := e.Traffic(); min(traffic.ToMaster.Bytes, traffic.ToSubtasks.Bytes) < 1<<20 {
		t.Errorf("got %+v, want more than 1 MiB in each direction", traffic)
	}
}
