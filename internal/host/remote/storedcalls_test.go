//go:build long && (linux || darwin)

package remote_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// The records of an asynchronous operator are in list files. Each key's records must come out once and in order, also
// if only the key groups change.
func TestStoredCallsFollowTheirKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ parallelism, groups int }{{2, 4}, {2, 7}, {16, 50}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			const stored = 200
			f, in := newFixture(t), newFeed(2*stored).release(stored)
			in.splits = 1
			var called atomic.Int64
			var answers atomic.Bool
			call := func(ctx context.Context, r record) (record, error) {
				called.Add(1)
				if !answers.Load() {
					<-ctx.Done()
				}
				return r, ctx.Err()
			}
			f.build(func(j *stream.Job) stream.Stream[record] {
				large := labeled(read(j, "in", in), rowOf(0))
				latest := stream.Reduce(stream.KeyBy(large, record.key), "latest", func(_, b record) record { return b })
				results := stream.AsyncMap(latest, "call", call, stream.AsyncLimit(stored), stream.AsyncTimeout(time.Hour))
				return labeled(checkSubtaskOfEachKey(results), "results")
			})
			f.job.MaxParallelism = 4
			job, e := f.startEmbedded()
			e.await("all calls", func() bool { return called.Load() == stored })
			job.Suspend()
			e.finish()
			dir, _ := f.newestCheckpoint()
			f.regroup(dir, c.groups, f.savepoints.blobs, "bucket/regrouped")
			m, err := snapshot.Load(f.ctx, f.savepoints.blobs, "bucket/regrouped")
			if err != nil || len(listFilesOf(m)) != 2 {
				t.Fatalf("the records are not in two files: %v", err)
			}

			answers.Store(true)
			in.release(in.end)
			f.job.Parallelism, f.job.MaxParallelism, f.job.Restore.Path = c.parallelism, 0, "save://bucket/regrouped"
			f.start().finish()
			f.wantRows("results", records(in.end))
		})
	}
}

// keyOwner fails if the records of a key reach different subtasks, where they could overtake each other.
type keyOwner struct{ owners *sync.Map }

func (k *keyOwner) Process(ctx *stream.Ctx[stream.NoKey, record], r record) error {
	if owner, _ := k.owners.LoadOrStore(r.Key, k); owner != k {
		return fmt.Errorf("key %d is in two subtasks", r.Key)
	}
	ctx.Emit(r)
	return nil
}

func checkSubtaskOfEachKey(s stream.Stream[record]) stream.Stream[record] {
	var owners sync.Map
	return stream.ProcessUnkeyed(s, "owner", func(*state.Registry) *keyOwner { return &keyOwner{&owners} })
}
