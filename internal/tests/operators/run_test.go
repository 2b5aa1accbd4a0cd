package operators

import (
	"cmp"
	"flag"
	"fmt"
	"testing"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var seeds = flag.Uint64("seeds", 0, "the number of random inputs of each comparison, or 0 for the number that each test has")

var backends = []stream.StateBackend{stream.Heap, stream.LSM}

// ifLong returns many with the build tag long, and otherwise few. The costliest comparisons use it for their number of
// seeds, which halves the time of the package without the tag.
func ifLong(many, few uint64) uint64 {
	if long {
		return many
	}
	return few
}

// seedCount returns n, unless the flag sets another number.
func seedCount(n uint64) uint64 { return cmp.Or(*seeds, n) }

// forSeeds runs a test for the seeds below n, up to the first that fails.
func forSeeds(t *testing.T, n uint64, test func(t *testing.T, seed uint64)) {
	t.Parallel()
	for seed := range seedCount(n) {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { test(t, seed) }) {
			return
		}
	}
}

func onBothBackends(t *testing.T, test func(t *testing.T, backend stream.StateBackend)) {
	for _, backend := range backends {
		t.Run(string(backend), func(t *testing.T) { test(t, backend) })
	}
}

// forSeedsAndBackends is forSeeds with a number of seeds for each backend. Fewer seeds run on lsm, because each restore
// there opens a database.
func forSeedsAndBackends(t *testing.T, onHeap, onLSM uint64, test func(t *testing.T, seed uint64, backend stream.StateBackend)) {
	t.Parallel()
	counts := map[stream.StateBackend]uint64{stream.Heap: onHeap, stream.LSM: onLSM}
	onBothBackends(t, func(t *testing.T, backend stream.StateBackend) {
		forSeeds(t, counts[backend], func(t *testing.T, seed uint64) { test(t, seed, backend) })
	})
}

// survives runs a job on both backends, each time without and with the crashes in opts. All four runs must have the same
// results, and there must be some. It returns them in sorted order.
func survives(t *testing.T, build func(*stream.Job) texts, opts ...streamtest.RunOption) []string {
	t.Helper()
	results := map[stream.StateBackend][]string{}
	for _, backend := range backends {
		t.Log("the backend is", backend)
		results[backend] = sorted(streamtest.Survives(t, build, append(opts, streamtest.Backend(backend))...))
	}
	if len(results[stream.Heap]) == 0 {
		t.Fatal("the job has no results")
	}
	equal(t, "the results on lsm", results[stream.LSM], results[stream.Heap]...)
	return results[stream.Heap]
}

// lookUpThroughCrashes runs a job that looks up the records of one input in the data of another. In each round, change
// pushes changes of the data. Then lookUp pushes records, and returns their expected results. The checkpoints between
// the two fix the order of the inputs. One crash loses changes, and another loses records.
func lookUpThroughCrashes(job *streamtest.Job[string], change func(), lookUp func() []string) {
	for round := range 6 {
		change()
		if round == 2 {
			job.Crash()
			job.Restore(streamtest.Parallelism(3))
		}
		job.Checkpoint()
		want := lookUp()
		job.Expect(want...)
		if round == 4 {
			job.Crash()
			job.Restore(streamtest.Parallelism(1))
			job.Expect(want...)
		}
		job.Checkpoint()
		job.Expect()
	}
}
