//go:build long && (linux || darwin)

package remote_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
)

// The embedded host stops while all records wait, and a cluster with another parallelism finishes the job.
func TestWaitingRecordsMoveToACluster(t *testing.T) {
	const stored = 200
	f, in := newFixture(t), newFeed(2*stored).release(stored)
	var calls atomic.Int64
	var answers atomic.Bool
	call := func(_ context.Context, r record) (record, error) {
		if calls.Add(1)%3 == 0 || !answers.Load() {
			return r, errors.New("service unavailable")
		}
		return r, nil
	}
	f.build(func(j *stream.Job) stream.Stream[record] {
		results := stream.KeyedAsyncMap(stream.KeyBy(read(j, "in", in), record.key), "call", call,
			stream.AsyncRetryLater(time.Hour, 2*stored), stream.AsyncRetry{Delay: time.Millisecond, MaxDelay: 10 * time.Millisecond})
		return labeled(results, "results")
	})
	job, e := f.startEmbedded()
	e.await("retries", func() bool { return job.Status().RecordsIn == stored && calls.Load() > 2*stored })
	job.Suspend()
	e.finish()

	answers.Store(true)
	in.release(in.end)
	f.job.Parallelism = 3
	f.start().finish()
	f.wantRows("results", records(in.end))
}
