//go:build long

package local_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/stream"
)

// The rounds of requests must not grow with the key groups, the files or the retained checkpoints.
func TestCheckpointsRestoresAndCleanupOverlapTheirRequests(t *testing.T) {
	t.Parallel()
	const checkpoints, keys = 12, 2000
	for name, o := range map[string]local.Options{
		"key groups": {Parallelism: 1, StateBackend: local.Heap},
		"subtasks":   {Parallelism: 24, StateBackend: local.Heap},
		"retained":   {Parallelism: 1, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Retained: checkpoints}},
		"deltas":     {Parallelism: 1, StateBackend: local.Heap, Checkpoint: checkpoint.Options{Incremental: true}},
		"tables":     {Parallelism: 1, StateBackend: local.LSM, LSMDir: t.TempDir()},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			var items []jobtest.Item[string]
			for i := range keys {
				items = append(items, records(fmt.Sprint("key-", i))...)
			}
			gates := make([]*jobtest.Gate, checkpoints)
			for i := range gates {
				gates[i] = jobtest.NewGate()
				items = script(items, records("a"), hold(gates[i]))
			}
			resumed, out := jobtest.NewGate(), collect.NewExactlyOnce[string]()
			build := countJob(out, script(items, records("a"), hold(resumed)))
			o.Storage = storagetest.Distant(mem.New())
			r := launch(t, checkpoint.Memory, o, build)
			for i, gate := range gates {
				if i > 0 {
					gates[i-1].Open()
				}
				r.reach(gate)
				storagetest.WithinRounds(t, "a checkpoint", 4, func() error { r.checkpoint(); return nil })
			}
			r.job.Suspend()
			storagetest.WithinRounds(t, "the stop with its cleanup", 14, r.result)

			gates[checkpoints-1].Open()
			storagetest.WithinRounds(t, "the restore with a checkpoint", 41, func() error {
				r = launch(t, checkpoint.Memory, o, build)
				r.reach(resumed)
				r.checkpoint()
				return nil
			})
			resumed.Open()
			r.end()
			if got := out.Values(); len(got) != keys+checkpoints+1 || got[len(got)-1] != fmt.Sprint("a=", checkpoints+1) {
				t.Errorf("%d results, the last being %s", len(got), got[len(got)-1])
			}
		})
	}
}

// After its data files, a commit waits for _metadata and for the ledger. Once a second, it also waits for the listing
// of the shared files.
func TestFrequentCheckpointsWaitForTheListingOnceASecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		input := script(records(numbered("key-", 500)...), hold(jobtest.NewGate()))
		o := local.Options{Parallelism: 1, StateBackend: local.Heap, Storage: storagetest.Distant(mem.New())}
		o.Checkpoint = checkpoint.Options{Interval: 250 * ms, Incremental: true}
		r := launch(t, checkpoint.Memory, o, countJob(collect.NewExactlyOnce[string](), input))
		for range 16 {
			r.wait(local.CheckpointCompleted)
		}
		rounds := map[int]int{}
		for _, s := range r.job.History().Snapshots {
			if s.ID > 4 && s.ID <= 16 {
				rounds[int(s.Ended.Sub(s.Triggered)/storagetest.RoundTrip)]++
			}
		}
		r.kill()
		// This state is idle, so the checkpoints write no data file.
		if want := map[int]int{2: 9, 3: 3}; !maps.Equal(rounds, want) {
			t.Errorf("the numbers of checkpoints by their rounds of requests are %v, want %v", rounds, want)
		}
	})
}

func TestSlowCommitsShowTheirLagAndKeepAStopAlive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first := jobtest.NewGate()
		second := jobtest.NewGate()
		registry := prometheus.NewRegistry()
		sink := hookedSink{collect.NewExactlyOnce[string](), func(ctx context.Context, method string) {
			for i := 0; method == "Commit" && i < 20; i++ {
				elapse(time.Second)
				connector.ReportProgress(ctx)
			}
		}}
		r := launch(t, checkpoint.Memory, local.Options{StopTimeout: 5 * time.Second, Registerer: registry}, func(j *stream.Job) {
			stream.To(jobtest.Script(j, "in", script(records("a"), hold(first), records("b"), hold(second))...), "out", sink)
		})
		wantLag := func(seconds float64) {
			t.Helper()
			wantSeries(t, gatherJob(t, registry), map[string]float64{"weir_commit_lag_seconds/out": seconds})
		}
		r.reach(first)
		wantLag(0)
		r.checkpoint()
		elapse(3 * time.Second)
		wantLag(3)
		first.Open()
		r.reach(second)
		r.checkpoint()
		elapse(19 * time.Second)
		wantLag(19) // The second checkpoint has waited 17 s for the first commit.
		r.job.Suspend()
		r.end()
		want(t, "output", sink.Values(), "a", "b")
	})
}
