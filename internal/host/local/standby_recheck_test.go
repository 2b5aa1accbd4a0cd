//go:build long

package local_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/stream"
)

// withLeader is withLeaseAndLock for a leader with its own job.
func withLeader(t *testing.T, leader func() version, test func(*rollout)) {
	for name, dir := range map[string]string{"lease": "test://bucket", "lock": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			if name == "lock" {
				expect.SkipWithoutLocks(t)
			}
			synctest.Test(t, func(t *testing.T) {
				r := &rollout{T: t, dir: dir, bucket: new(storagetest.Scheme).Bucket("bucket")}
				r.leader = r.start(leader())
				r.leader.wait(local.Started)
				test(r)
			})
		})
	}
}

// nextAnswer takes a checkpoint once the leader has settled, and gives a standby the time to check it.
func (r *rollout) nextAnswer() {
	r.pass(2 * time.Second)
	r.leader.checkpoint()
	r.pass(11 * time.Second)
}

// calling returns a version that calls a service once a second.
func calling(down *atomic.Bool, opts ...stream.Option) version {
	call := func(_ context.Context, n int64) (int64, error) {
		if down.Load() {
			return 0, errors.New("the service is down")
		}
		return n, nil
	}
	return version{build: func(j *stream.Job) {
		in := stream.From(j, "in", datagen.Source(-1, func(n int64) int64 { return n }, datagen.Rate(1)))
		keyed := stream.KeyBy(in, func(int64) int64 { return 0 })
		stream.To(stream.KeyedAsyncMap(keyed, "call", call, opts...), "out", connector.Discard[int64]())
	}}
}

var retryLater = []stream.Option{stream.AsyncRetryLater(time.Hour, 1000), stream.AsyncRetry{MaxDelay: time.Second}}

const recordsWait = "until no record waits"

func TestReadyStandbyCanTakeOver(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	withLeader(t, func() version { return calling(&down, retryLater...) }, func(r *rollout) {
		r.leader.checkpoint()
		p := r.standby(calling(&down))
		p.wantObjection("")
		down.Store(true)
		r.nextAnswer()
		p.wantObjection(recordsWait)
		r.nextAnswer()
		p.wantLogged(wouldFail, 1)

		down.Store(false)
		r.nextAnswer()
		p.wantObjection("")
		r.leader.suspend()
		p.wait(local.Started)
	})
}

func TestRefusalEndsWhenNoRecordWaits(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	withLeader(t, func() version { return calling(&down, retryLater...) }, func(r *rollout) {
		down.Store(true)
		r.nextAnswer()
		p := r.standby(calling(&down))
		p.wantObjection(recordsWait)
		down.Store(false)
		r.nextAnswer()
		p.wantObjection("")
	})
}

func TestStandbyIgnoresWaitingRecordsThatCannotChangeItsAnswer(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	dropping := calling(&down)
	dropping.AllowNonRestoredState = true
	withLeader(t, func() version { return calling(&down, retryLater...) }, func(r *rollout) {
		r.leader.checkpoint()
		for _, v := range []version{calling(&down, retryLater...), dropping} {
			p := r.standby(v)
			// A further preview would fail, and leave the standby without a verdict.
			read := storagetest.Fault{Op: storagetest.Get, Name: "test/chk-*/_metadata", Times: -1}
			read.Err = errors.New("no read is expected")
			p.blobs.Script(read)
			r.nextAnswer()
			p.wantObjection("")
			p.suspend()
		}
	})
}

func TestStandbyNoticesThatItsRestoreHasBecomeARollback(t *testing.T) {
	t.Parallel()
	withLease(t, func(r *rollout) {
		r.leader.checkpoint()
		p := r.standby(version{Options: local.Options{RestorePath: "test://bucket/test/chk-1"}})
		p.wantObjection("")
		r.nextAnswer()
		p.wantObjection(wouldFail)
	})
}
