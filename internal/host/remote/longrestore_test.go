//go:build long

package remote_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// keeper stores a value for each key, and passes its records on.
type keeper[T any] struct {
	state state.Value[T]
	value T
}

func (k keeper[T]) Process(c *stream.Ctx[int64, record], r record) error {
	c.Emit(r)
	return k.state.Set(k.value)
}

func buildKeeper[T any](f *fixture, in *feed, value T, opts ...state.Option) {
	f.build(func(j *stream.Job) stream.Stream[record] {
		keyed := stream.KeyBy(read(j, "in", in), func(r record) int64 { return r.Index })
		return labeled(stream.Process(keyed, "keep", func(r *state.Registry) keeper[T] {
			return keeper[T]{state.ValueIn[T](r, "value", opts...), value}
		}), "kept")
	})
}

func TestNoCarrierIsLoadedDuringARestore(t *testing.T) {
	f, in := newFixture(t), newFeed(2000).release(1000)
	buildKeeper(f, in, int64(1))
	e := f.start()
	e.awaitRows("kept", 1000)
	f.must(e.Request(frame.Stop, savepointURL))
	e.finish()

	var fast, offered atomic.Bool
	buildKeeper(f, in, "new", state.Migrate(func(int64) (string, error) {
		if !fast.Load() {
			backoff.Sleep(f.ctx, 200*time.Millisecond)
		}
		return "old", nil
	}))
	f.host.JobID = "second"
	f.host.Inject = func(event testhost.Event) (none testhost.Fault) {
		if event.Point == testhost.Offered {
			offered.Store(true)
		}
		if !fast.Load() && (event.Point == testhost.Wanted || event.Point == testhost.Loaded) {
			t.Errorf("the cluster's timeout covers the restore: %+v", event)
		}
		return none
	}
	e = f.start()
	e.await("the health shows the restore", func() bool {
		return strings.Contains(fmt.Sprint(e.MasterGauge("job", "health")), "loading the state")
	})
	saved := make(chan error, 1)
	go func() { saved <- e.Request(frame.Savepoint, savepointURL+"-second") }()
	e.await("the savepoint has begun", offered.Load)
	fast.Store(true)
	f.must(<-saved)
	in.release(in.end)
	e.finish()
	f.wantRows("kept", records(in.end))
}
