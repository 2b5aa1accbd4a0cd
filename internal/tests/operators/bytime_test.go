package operators

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// An inner interval join, a tumbling window with a small accumulator and a pattern keep the state of most keys by time,
// beside the store. The backend lsm allows that only while the state fits in its memory, and streamtest gives it none. So
// this test runs the job itself. Its input has many rare keys, and one key that is busy enough to move to the store.
func TestStateByTimeAgainstModelThroughACrash(t *testing.T) {
	const bound, size = 150, 200
	in := disorderedRecords(5, 3000, 400)
	for i := 0; i < len(in); i += 5 {
		in[i].Key, in[i].Ref = "busy", -1
	}
	isFirst := func(v rec) bool { return v.N%2 == 0 }
	isSecond := func(v rec) bool { return !isFirst(v) }
	sum := func(key string, w window.Span, n int64) string { return fmt.Sprint(key, " ", w.Start, n) }
	p := patterntest.Pattern{Within: bound, Steps: []patterntest.Step{{Name: "a", Link: "Begin", Is: 0b01}, {Name: "b", Link: "FollowedBy", Is: 0b10}}}

	want := expectedMatchesOfRecords(p, in)
	join := chainLink{lower: -bound, upper: bound}
	for _, v := range join.nestedLoops(slices.DeleteFunc(slices.Clone(in), isSecond), slices.DeleteFunc(slices.Clone(in), isFirst)) {
		want = append(want, v.Text)
	}
	sums := map[period]int64{}
	for _, v := range in {
		sums[period{v.Key, v.At/size*size + size}] += v.N
	}
	for w, n := range sums {
		want = append(want, sum(w.account, window.Span{Start: w.end - size, End: w.end}, n))
	}

	onBothBackends(t, func(t *testing.T, backend stream.StateBackend) {
		got := runWithACrash(t, backend, script(in), func(s recs) texts {
			return stream.Union(
				stream.IntervalJoin(connect(stream.Filter(s, isFirst), stream.Filter(s, isSecond)), "join", -bound*ms, bound*ms, innerText),
				stream.Aggregate(byKey(s), "window", window.Tumbling(size*ms), agg.Sum(rec.n), sum),
				matchRecords(s, p))
		})
		equal(t, "results", sorted(got), sorted(want)...)
	})
}

// runWithACrash takes a checkpoint after a third of the items, and cancels the job after two thirds. It then resumes from
// the checkpoint with another parallelism, and returns the output of both attempts.
func runWithACrash(t *testing.T, backend stream.StateBackend, items []jobtest.Item[rec], pipeline func(recs) texts) []string {
	atCheckpoint, atCrash := jobtest.NewGate(), jobtest.NewGate()
	items = slices.Insert(items, len(items)/3, jobtest.Hold[rec](atCheckpoint))
	items = slices.Insert(items, len(items)*2/3, jobtest.Hold[rec](atCrash))
	out := collect.NewExactlyOnce[string]()
	build := func(j *stream.Job) { stream.To(pipeline(jobtest.Script(j, "in", items...)), "out", out) }
	options := local.Options{
		Parallelism: 2, MaxParallelism: 8, StateBackend: local.Backend(backend), LSMDir: t.TempDir(), Restart: checkpoint.None{},
		Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Hour, MinPause: time.Hour},
	}

	job := jobtest.Job(t, options, build)
	ctx, crash := context.WithCancel(t.Context())
	var runErr error
	var running sync.WaitGroup
	defer running.Wait()
	defer crash()
	running.Go(func() {
		defer crash()
		runErr = job.Run(ctx)
	})
	await := func(gate *jobtest.Gate) {
		select {
		case <-gate.Reached():
		case <-ctx.Done():
			running.Wait()
			t.Fatalf("the job has ended before its crash: %v", runErr)
		}
	}
	await(atCheckpoint)
	_, err := job.Checkpoint(ctx)
	expect.NoError(t, err)
	atCheckpoint.Open()
	await(atCrash)
	crash()
	running.Wait()
	expect.ErrorIs(t, runErr, context.Canceled)

	atCrash.Open()
	options.Parallelism = 3
	jobtest.Run(t, options, build)
	return out.Values()
}
