//go:build long && !race

package scale

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func callerScenarios() []scenario {
	return []scenario{
		{name: "calls of Send and Sync", n: 1000, run: sendAndSync},
		{name: "subscribers", n: 500, run: subscribe},
		{name: "calls that wait for a retry", n: 500, run: failEveryKey},
	}
}

// serve starts a job that shows each number as a row.
func (x *trial) serve() (*funcsource.Source[int64], *table.View[int64, int64]) {
	source, view := funcsource.New[int64](), table.NewView[int64, int64]()
	x.start(func(j *stream.Job) {
		table.Serve(table.Latest(stream.KeyBy(stream.From(j, "in", source), itself), "rows"), "view", view)
	})
	x.check(view.Sync(x.t.Context()))
	return source, view
}

// atOnce makes n concurrent calls, like the requests of a service.
func (x *trial) atOnce(call func(ctx context.Context, i int64) error) {
	var calls sync.WaitGroup
	for i := range int64(x.n) {
		calls.Go(func() {
			if err := call(x.t.Context(), i); err != nil {
				x.t.Error(err)
			}
		})
	}
	calls.Wait()
}

func sendAndSync(x *trial) {
	source, view := x.serve()
	x.atOnce(func(ctx context.Context, i int64) error { return errors.Join(source.Send(ctx, i), view.Sync(ctx)) })
}

// subscribe gives each subscriber its own row, which changes once all have subscribed.
func subscribe(x *trial) {
	source, view := x.serve()
	var subscribed sync.WaitGroup
	subscribed.Add(x.n)
	x.atOnce(func(ctx context.Context, key int64) error {
		send := sync.OnceValue(func() error {
			subscribed.Done()
			subscribed.Wait()
			return source.Send(ctx, key)
		})
		for update, err := range view.Watch(ctx, table.Range[int64]{From: &key, To: new(key + 1)}) {
			if err := errors.Join(err, send()); err != nil || len(update.Changes) > 0 {
				return err
			}
		}
		return errors.New("the subscription has ended")
	})
}

// failEveryKey leaves one record of each of n keys waiting, through a restore.
func failEveryKey(x *trial) {
	fail := func(context.Context, int64) (int64, error) { return 0, errors.New("the server is down") }
	x.runWithOneRecord(func(_ *stream.Job, in numbers) {
		keys := stream.FlatMap(in, func(_ int64, emit func(int64)) {
			for key := range int64(x.n) {
				emit(key)
			}
		})
		later, delay := stream.AsyncRetryLater(24*time.Hour, 2*x.n), stream.AsyncRetry{Delay: time.Hour}
		discard(stream.KeyedAsyncMap(stream.KeyBy(keys, itself), "call", fail, later, delay), "out")
	})
}
