//go:build long

package local_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// mishaps injects random failures into the functions of a job.
type mishaps struct {
	mu     sync.Mutex
	random *rand.Rand
	left   int
}

var errMishap = errors.New("a mishap")

// oneIn fails one time in n.
func (m *mishaps) oneIn(n int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.left == 0 || m.random.IntN(n) > 0 {
		return nil
	}
	m.left--
	return errMishap
}

// frail keeps the records that its subtask has processed in operator state, and emits them at the
// end with the attempt number. It fails at random, also when it opens.
type frail struct {
	seen    state.OperatorList[string]
	mishaps *mishaps
	attempt int64
}

func (f *frail) Initialize(r *stream.Runtime) error {
	f.attempt = r.Attempt()
	return f.mishaps.oneIn(8)
}

func (f *frail) Process(_ *stream.Ctx[stream.NoKey, string], v string) error {
	f.seen.Add(v)
	return f.mishaps.oneIn(60)
}

func (f *frail) EndInput(c *stream.Ctx[stream.NoKey, string]) error {
	for v := range f.seen.All() {
		c.Emit(fmt.Sprint(f.attempt, " ", v))
	}
	return nil
}

// Regions fail at random, also several at once and while they restart. Meanwhile the job takes
// checkpoints and savepoints, and is suspended, killed and rescaled. The state must hold each
// record once.
func TestRegionChaos(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { regionChaos(t, seed) })
	}
}

func regionChaos(t *testing.T, seed uint64) {
	const splits, length = 60, 30
	random := rand.New(rand.NewPCG(seed, 3))
	m := &mishaps{random: rand.New(rand.NewPCG(seed, 5))}
	dir, restarts := t.TempDir(), 0
	lists, keyed := &hands{splits: splits, length: length, reassign: random.IntN(2) == 0}, &hands{splits: splits, length: length}
	listsOut, keyedOut := collect.New[string](), collect.New[string]()
	build := func(j *stream.Job) {
		in := stream.From[string, hand, []hand](j, "lists", lists)
		stream.To(stream.ProcessUnkeyed(in, "frail", func(r *state.Registry) *frail {
			return &frail{seen: state.OperatorListIn[string](r, "seen"), mishaps: m}
		}), "lists-out", listsOut)
		in = stream.TryMap(stream.From[string, hand, []hand](j, "keyed", keyed), func(v string) (string, error) { return v, m.oneIn(200) }, stream.ID("breaking"))
		stream.To(keyCount(in, "a"), "keyed-out", keyedOut)
	}
	for run := 0; ; run++ {
		m.mu.Lock()
		m.left = 30
		m.mu.Unlock()
		o := local.Options{
			Parallelism: 1 + random.IntN(4), WatermarkInterval: ms, BufferTimeout: ms,
			Restart:    checkpoint.FixedDelay{Attempts: checkpoint.Unlimited, Delay: ms},
			Checkpoint: checkpoint.Options{Interval: ms, MaxConcurrent: 1 + random.IntN(3), Incremental: random.IntN(2) == 0, TolerableFailures: checkpoint.Unlimited},
		}
		if random.IntN(2) == 0 {
			o.StateBackend, o.LSMDir, o.LSMMemory = local.LSM, t.TempDir(), 1000
		}
		r := launch(t, dir, o, build)
		r.wait(local.Started)
		for range random.IntN(4) {
			r.completed(1)
		}
		if random.IntN(2) == 0 {
			_, err := r.job.TakeSavepoint(r.ctx, t.TempDir())
			if r.ctx.Err() != nil {
				t.Fatalf("savepoint: %v; events %v", err, r.kinds())
			}
		}
		switch {
		case run > 4:
		case random.IntN(2) == 0:
			r.job.Suspend()
		default:
			r.cancel()
		}
		err := r.result()
		for _, e := range r.events {
			if e.Kind == local.Failed && !errors.Is(e.Err, errMishap) {
				t.Errorf("run %d failed with %v", run, e.Err)
			}
		}
		restarts += r.job.Status().Restarts
		if r.job.Status().State == "finished" || errors.Is(err, recovery.ErrFinished) {
			break
		}
		if err != nil && r.ctx.Err() == nil {
			t.Fatalf("run %d: %v", run, err)
		}
	}
	t.Log(restarts, "restarts")
	wantListed(t, listsOut.Values(), lists.records())
	most := map[string]int{}
	for _, v := range keyedOut.Values() {
		var i, n int
		if _, err := fmt.Sscanf(v, "a-%d=%d", &i, &n); err != nil {
			t.Fatal(err)
		}
		most[fmt.Sprint(i)] = max(most[fmt.Sprint(i)], n)
	}
	for i := range length {
		if n := most[fmt.Sprint(i)]; n != splits {
			t.Errorf("key %d was counted to %d, want %d", i, n, splits)
		}
	}
}

// wantListed checks that each record is in the state of exactly one subtask. An attempt's final
// output is repeated if the attempt was killed before the next checkpoint.
func wantListed(t *testing.T, listed, want []string) {
	t.Helper()
	times, found := map[string]int{}, map[string]bool{}
	for _, v := range listed {
		times[v]++
		if times[v] == 2 {
			t.Errorf("the state holds a record twice (attempt and record: %q)", v)
		}
		_, record, _ := strings.Cut(v, " ")
		found[record] = true
	}
	for _, v := range want {
		if !found[v] {
			t.Errorf("no state has record %s", v)
		}
	}
}
