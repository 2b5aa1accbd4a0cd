package dedupe_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// In tables, these keys would need more than 40 MB.
func TestKeysTakeLittleMoreMemoryThanTheirBytes(t *testing.T) {
	ids := make([]string, 400_000)
	for i := range ids {
		ids[i] = fmt.Sprintf("%036d", i)
	}
	expect.NoError(t, runner.Run(t.Context(), "job", func(j *stream.Job) {
		unique := stream.Dedupe(stream.KeyBy(stream.FromSlice(j, "in", ids), func(id string) string { return id }), "dedupe", time.Hour)
		stream.To(unique, "out", connector.Discard[string]())
	}, runner.WithParallelism(2), runner.WithOption("state.backend.heap.memory", "34mb"), runner.WithOption("restart-strategy.type", "none")))
}

// The lsm backend has no logs.
func TestLogsPassTheRecordsThatTablesPass(t *testing.T) {
	run := func(backend stream.StateBackend) (passed []bid) {
		rng := rand.New(rand.NewPCG(1, 2))
		h := streamtest.New(t, func(in bids) bids { return stream.Dedupe(stream.KeyBy(in, bid.key), "dedupe", time.Second) },
			streamtest.Backend(backend), streamtest.Timestamps(bid.time))
		for step := range 400 {
			batch := make([]bid, rng.IntN(20))
			for i := range batch {
				batch[i] = bid{Key: fmt.Sprint(rng.IntN(200)), At: int64(step*50 + rng.IntN(2000))}
			}
			h.Push(batch...)
			h.AdvanceClock(time.Duration(rng.IntN(100)) * time.Millisecond)
			if step%100 == 99 {
				h.Rescale(1 + step/100)
			}
		}
		return slices.SortedFunc(slices.Values(h.Take()), func(a, b bid) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Key, b.Key)) })
	}
	if logs, tables := run(stream.Heap), run(stream.LSM); len(logs) == 0 || !slices.Equal(logs, tables) {
		t.Errorf("%d records pass with logs, and %d with tables", len(logs), len(tables))
	}
}
