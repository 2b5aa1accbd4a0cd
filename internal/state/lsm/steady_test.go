package lsm

import (
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage/mem"
)

// tierCalls counts the keys that Fetch must read, the calls and prefixes of ScanHashes, the rows of Walk, and the
// write batches.
type tierCalls struct{ fetched, scans, hashes, walked, batches int }

func (c *countingTier) Fetch(keys [][]byte, found func(int, []byte) error) error {
	for _, key := range keys {
		if !c.Tier.(*Tier).filter.excludes(key) {
			c.calls.fetched++
		}
	}
	return c.Tier.Fetch(keys, found)
}

func (c *countingTier) ScanHashes(prefixes [][]byte, found func(int, []byte, []byte) error) error {
	c.calls.scans++
	c.calls.hashes += len(prefixes)
	return c.Tier.ScanHashes(prefixes, found)
}

func (c *countingTier) Walk(first []byte, fn func(key, row []byte) (bool, error)) error {
	return c.Tier.Walk(first, func(key, row []byte) (bool, error) {
		c.calls.walked++
		return fn(key, row)
	})
}

// steadyRun compares a store of short-lived keys with a model. The value of a key is the time of its only timer,
// which removes the key.
type steadyRun struct {
	*mapStore
	backend mapBackend
	hash    func(int64) uint32
	due     map[int64]int64
	// next is the first key that was never used.
	next int64
}

const (
	// steadyMemory caches several thousand keys, which is enough for rounds of evictions.
	steadyMemory = 2 << 20
	steadyBatch  = 100
)

func newSteadyRun(t *testing.T, memory int64) *steadyRun {
	h, _ := keygroup.NewHasher[int64]()
	r := &steadyRun{backend: mapBackend{memory: memory}, hash: h.Hash, due: map[int64]int64{}}
	r.mapStore = (&mapJob{t: t, blobs: mem.New()}).open(r.backend, keygroup.Range{Last: mapGroups - 1}, nil)
	t.Cleanup(func() { r.close() })
	return r
}

func (r *steadyRun) owns(k int64) bool {
	return r.groups.Contains(keygroup.Group(r.hash(k), mapGroups))
}

// set checks the values of a batch of keys, and moves their timers.
func (r *steadyRun) set(key func() int64, due func(k int64) int64) {
	var keys []int64
	var hashes []uint32
	for range steadyBatch {
		if k := key(); r.owns(k) {
			keys, hashes = append(keys, k), append(hashes, r.hash(k))
		}
	}
	r.Bind(keys, hashes)
	for i, k := range keys {
		r.Seek(i)
		old, err := r.n.Get()
		if old != r.due[k] {
			r.job.t.Fatalf("key %d holds %d, want %d", k, old, r.due[k])
		}
		at := due(k)
		r.due[k] = at
		if err := errors.Join(err, r.timers.DeleteMillis(old), r.timers.SetMillis(at), r.n.Set(at)); err != nil {
			r.job.t.Fatal(err)
		}
	}
	r.Release()
}

// add sets n new keys.
func (r *steadyRun) add(n int, due func(k int64) int64) {
	for range n / steadyBatch {
		r.set(func() int64 { r.next++; return r.next - 1 }, due)
	}
}

// advance fires the timers after from, up to and including to.
func (r *steadyRun) advance(from, to int64) {
	for more := true; more; {
		var err error
		_, more, err = r.AdvanceEventTime(to, 300, func(at int64) error {
			k := r.Key()
			if v, err := r.n.Get(); err != nil || v != at || r.due[k] != at || at <= from {
				r.job.t.Fatalf("key %d fires at %d after %d and holds %d, want %d; error %v", k, at, from, v, r.due[k], err)
			}
			from = at - 1
			delete(r.due, k)
			return r.n.Clear()
		})
		r.job.check(err)
	}
}

// finish fires the remaining timers, and checks that no timer is lost and no key returns.
func (r *steadyRun) finish(from int64) {
	r.advance(from, math.MaxInt64)
	if len(r.due) > 0 {
		r.job.t.Fatalf("%d timers have not fired", len(r.due))
	}
	r.checkpoint()
	r.restore(r.checkpoint(), r.groups)
	r.job.check(r.tier.Scan(nil, func(_, _ []byte) error { return errors.New("a removed key has a row") }))
}

func (r *steadyRun) restore(from *mapSnapshot, groups keygroup.Range) {
	old := r.mapStore
	r.mapStore = r.job.open(r.backend, groups, []*mapSnapshot{from})
	old.close()
	maps.DeleteFunc(r.due, func(k, _ int64) bool { return !r.owns(k) })
}

// Filters, plans and rounds change no result: with colliding hashes, with too little memory for them, during
// snapshots, and after restores with fewer key groups.
func TestShortLivedKeysMatchModel(t *testing.T) {
	for name, c := range map[string]struct{ memory, keysPerHash, life int64 }{
		"distinct": {steadyMemory, 1, 2000}, "colliding": {steadyMemory, 3, 2000}, "starved": {20 << 10, 2, 400},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(*seeds) {
				r := newSteadyRun(t, c.memory)
				hash := r.hash
				r.hash = func(k int64) uint32 { return hash(k / c.keysPerHash) }
				r.drive(rand.New(rand.NewPCG(seed, 1)), c.life)
			}
		})
	}
}

// drive runs random steps, whose timers are at most life milliseconds ahead.
func (r *steadyRun) drive(rng *rand.Rand, life int64) {
	const tick = 50
	var now int64
	due := func(int64) int64 { return (now+rng.Int64N(life))&^3 + 4 }
	steps := func(millis int64) {
		for end := now + millis; now < end; now += tick {
			r.add(800, due)
			r.set(func() int64 { return rng.Int64N(r.next) }, due)
			r.advance(now, now+tick)
		}
	}
	for first := range 2 {
		steps(life * 3 / 4)
		f, model, barrier, stored := r.Freeze(), maps.Clone(r.due), now, make(chan error, 1)
		r.job.last++
		var snap *mapSnapshot
		go func() {
			var err error
			snap, err = r.store(r.job.t.Context(), f, r.job.last)
			f.Release()
			stored <- err
		}()
		steps(life / 4)
		r.job.check(<-stored)
		r.due, now = model, barrier
		r.restore(snap, keygroup.Range{First: first, Last: mapGroups - 1})
	}
	steps(life / 4)
	r.finish(now)
}

// New keys cause few reads and few write batches, also after a restore. No row expires, so the TTL sweep rests.
func TestNewKeysAreCheap(t *testing.T) {
	const keys = 20_000
	r := newSteadyRun(t, 2*steadyMemory)
	for _, when := range []string{"before", "after"} {
		r.add(keys, func(int64) int64 { return 1 })
		r.tier.calls = tierCalls{}
		r.add(keys, func(int64) int64 { return 1 })
		// About 2 % of the keys are read. The filter has a random seed, which moves that by a tenth.
		if c := r.tier.calls; c.fetched > keys/32 || c.walked > 2*keys || c.batches > 10 || r.Len() > keys {
			t.Errorf("%s the restore, %d new keys cause %+v, with %d keys cached", when, keys, c, r.Len())
		}
		r.restore(r.checkpoint(), r.groups)
	}
}

// The keys of due timers are read once and many at a time, although only a few timers are due together.
func TestDueKeysAreReadTogether(t *testing.T) {
	const keys, tick = 20_000, 10
	r := newSteadyRun(t, steadyMemory)
	due := func(k int64) int64 { return 1 + k*tick/steadyBatch }
	r.add(keys, due)
	var now int64
	for _, when := range []string{"before", "after"} {
		r.tier.calls = tierCalls{}
		for range keys / steadyBatch {
			r.add(steadyBatch, due)
			r.advance(now, now+tick)
			now += tick
		}
		if c := r.tier.calls; c.hashes < keys/2 || c.hashes > keys*5/4 || c.scans > keys/steadyBatch/2 {
			t.Errorf("%s the restore, %d timers cause %+v", when, keys, c)
		}
		r.restore(r.checkpoint(), r.groups)
	}
	r.finish(now)
}
