package jobtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// regionFailures is the maximum number of failures injected into one job.
const regionFailures = 12

// RegionsFail tests a source under region failover. It runs jobs that read the source at
// parallelism 3 while taking checkpoints. Subtasks fail at random records and restart individually.
// The state must count each record of want exactly once, and the output must contain each at least
// once.
func RegionsFail[S connector.Split, E any](t *testing.T, source func() connector.Source[string, S, E], want []string) {
	t.Helper()
	restarts := 0
	for seed := range uint64(5) {
		restarts += regionsFail(t, seed, source(), want)
	}
	if restarts == 0 {
		t.Error("no region failed")
	}
}

func regionsFail[S connector.Split, E any](t *testing.T, seed uint64, source connector.Source[string, S, E], want []string) int {
	t.Helper()
	out := collect.New[string]()
	w := &failureInjector{rnd: rand.New(rand.NewPCG(seed, 0)), every: len(want) / 4}
	w.next()
	var failed error
	o := local.Options{
		Parallelism: 3, Restart: checkpoint.FixedDelay{Attempts: checkpoint.Unlimited, Delay: time.Millisecond},
		Checkpoint: checkpoint.Options{Interval: time.Millisecond, Dir: t.TempDir(), TolerableFailures: 1000},
		OnEvent: func(e local.Event) {
			switch e.Kind {
			case local.Failed:
				failed = e.Err
			case local.RegionFailed:
				t.Logf("seed %d: %v", seed, e.Err)
			}
		},
	}
	job := Job(t, o, func(j *stream.Job) {
		limited := ratelimit.Limit(source, ratelimit.PerCheckpoint(max(1, len(want)/30)))
		s := stream.From(j, "in", limited)
		stream.To(stream.TryMap(stream.ProcessUnkeyed(s, "account", newRecordCounter), w.pass), "out", out)
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := job.Run(ctx); err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
	if failed != nil {
		t.Errorf("seed %d: the whole job failed: %v", seed, failed)
	}
	total := 0
	written := slices.DeleteFunc(out.Values(), func(v string) bool {
		var n int
		_, err := fmt.Sscanf(v, totalPrefix+"%d", &n)
		total += n
		return err == nil
	})
	if total != len(want) {
		t.Errorf("seed %d: the subtasks have counted %d records, want %d", seed, total, len(want))
	}
	slices.Sort(written)
	if written = slices.Compact(written); !slices.Equal(written, slices.Sorted(slices.Values(want))) {
		t.Errorf("seed %d: the output is %q, want %q", seed, written, want)
	}
	return job.Status().Restarts
}

// failureInjector repeatedly fails after a random number of records.
type failureInjector struct {
	mu       sync.Mutex
	rnd      *rand.Rand
	every    int
	left     int
	failures int
}

func (w *failureInjector) next() { w.left = 1 + w.rnd.IntN(w.every) }

func (w *failureInjector) pass(v string) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.left--
	if w.left > 0 || w.failures == regionFailures || strings.HasPrefix(v, totalPrefix) {
		return v, nil
	}
	w.failures++
	w.next()
	return "", errors.New("broken at " + v)
}

const totalPrefix = "total "

// recordCounter counts its subtask's records in operator state, and emits the count at the end of
// the input.
type recordCounter struct{ seen state.OperatorList[int] }

func newRecordCounter(r *state.Registry) *recordCounter {
	return &recordCounter{state.OperatorListIn[int](r, "seen")}
}

func (f *recordCounter) Process(c *stream.Ctx[stream.NoKey, string], v string) error {
	n := 1
	for old := range f.seen.All() {
		n += old
	}
	f.seen.Update([]int{n})
	c.Emit(v)
	return nil
}

func (f *recordCounter) EndInput(c *stream.Ctx[stream.NoKey, string]) error {
	for n := range f.seen.All() {
		c.Emit(fmt.Sprint(totalPrefix, n))
	}
	return nil
}
