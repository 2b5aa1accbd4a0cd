package lsm

import (
	"testing"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage/mem"
)

// heavyRun is a store in which the timers of one key exceed the memory.
type heavyRun struct {
	*mapStore
	keys   []int64
	hashes []uint32
	last   int64
}

func newHeavyRun(tb testing.TB) *heavyRun {
	const memory, batches = 256 << 10, 1000
	hasher, _ := keygroup.NewHasher[int64]()
	r := &heavyRun{keys: []int64{7}, hashes: []uint32{hasher.Hash(7)}}
	job := &mapJob{t: tb, blobs: mem.New()}
	r.mapStore = job.open(mapBackend{memory: memory}, keygroup.Range{Last: mapGroups - 1}, nil)
	tb.Cleanup(func() { r.close() })
	for range batches {
		r.addTimers()
	}
	return r
}

// addTimers runs a batch that gives the key further timers.
func (r *heavyRun) addTimers() {
	r.Bind(r.keys, r.hashes)
	r.Seek(0)
	for range steadyBatch {
		r.last++
		r.job.check(r.timers.SetMillis(r.last))
	}
	r.Release()
}

func TestHeavyKeyIsNotWrittenAfterEachBatch(t *testing.T) {
	const batches = 100
	r := newHeavyRun(t)
	if r.tier.evicted.bytes == 0 {
		t.Fatal("the key fits in memory")
	}
	r.tier.calls = tierCalls{}
	for range batches {
		r.addTimers()
	}
	if writes := r.tier.calls.batches; writes > 1 {
		t.Errorf("%d batches have written the key %d times", batches, writes)
	}
}

func BenchmarkHeavyKey(b *testing.B) {
	r := newHeavyRun(b)
	for b.Loop() {
		r.addTimers()
	}
}
