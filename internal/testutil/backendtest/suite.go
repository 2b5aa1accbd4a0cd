package backendtest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// Options configures the suite.
type Options struct {
	// Seeds is the number of runs, and Steps the number of operations per run.
	Seeds, Steps int
	// Brief skips most key types.
	Brief bool
	// Others are further backends into which snapshots are restored.
	Others []Backend
}

type pair struct {
	Name string
	N    int32
}

// Run runs the suite.
func Run(t *testing.T, b Backend, o Options) {
	t.Run("int64", func(t *testing.T) { model(t, b, o, func(r *rand.Rand) int64 { return r.Int64N(2000) - 1000 }) })
	t.Run("colliding", func(t *testing.T) { colliding(t, b, o) })
	t.Run("aging", func(t *testing.T) { expiry(t, b) })
	t.Run("flat", func(t *testing.T) { boundedMemory(t, b) })
	if o.Brief {
		return
	}
	t.Run("int16", func(t *testing.T) { model(t, b, o, func(r *rand.Rand) int16 { return int16(r.IntN(500)) }) })
	t.Run("bytes", func(t *testing.T) {
		model(t, b, o, func(r *rand.Rand) [16]byte { return [16]byte{byte(r.IntN(40)), 15: byte(r.IntN(40))} })
	})
	t.Run("string", func(t *testing.T) {
		model(t, b, o, func(r *rand.Rand) string { return strings.Repeat("k", r.IntN(60)) + fmt.Sprint(r.IntN(10)) })
	})
	t.Run("struct", func(t *testing.T) {
		model(t, b, o, func(r *rand.Rand) pair { return pair{strings.Repeat("x", r.IntN(40)), r.Int32N(20)} })
	})
}

func whole() keygroup.Range { return keygroup.Range{First: 0, Last: groups - 1} }

func model[K comparable](t *testing.T, b Backend, o Options, key func(*rand.Rand) K) {
	for seed := range uint64(o.Seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newRun[K](t, b, whole(), seed, key)
			for range o.Steps {
				r.step()
			}
			for _, m := range r.moments {
				r.finish(m)
			}
			r.moments = nil
			m := r.takeAs(seed%2 == 0)
			r.finish(m)
			if b.Reopen != nil && m.stored != nil {
				r.rescale(b, m, 2, 3, 1)
			}
			for i, other := range append([]Backend{b}, o.Others...) {
				r.restoreInto(other, m, 1+(int(seed)+i)%4)
			}
			r.end()
		})
	}
}

// colliding uses only four distinct hashes, so that most entries are displaced. Its snapshots
// cannot be restored, because a restore computes the real hashes.
func colliding(t *testing.T, b Backend, o Options) {
	for seed := range uint64(o.Seeds) {
		r := newRun[int64](t, b, whole(), seed, func(r *rand.Rand) int64 { return r.Int64N(3000) })
		r.verifiable, r.rehashed = false, true
		r.hash = func(k int64) uint32 { return 0xFFFFFF00 | uint32(k)&3 }
		for range o.Steps {
			r.step()
		}
		r.end()
	}
}

func newRun[K comparable](t *testing.T, b Backend, groups keygroup.Range, seed uint64, key func(*rand.Rand) K) *run[K] {
	now := new(int64)
	*now = 1000
	return newRunOf(t, b, groups, seed, key, now, nil)
}

// newRunOf creates a run whose store is restored from stored, unless that is nil.
func newRunOf[K comparable](t *testing.T, b Backend, groups keygroup.Range, seed uint64, key func(*rand.Rand) K, now *int64, stored []*Stored) *run[K] {
	return &run[K]{
		subject: newSubject[K](t, b, groups, now, stored), rng: rand.New(rand.NewPCG(seed, 7)), key: key, model: map[K]*content{}, verifiable: groups == whole(),
		backend: b, storage: newSnapshotStorage(groups),
	}
}

// take begins a snapshot.
func (r *run[K]) take() *modelSnapshot[K] { return r.takeAs(r.rng.IntN(3) > 0) }

// takeAs begins a snapshot that is stored as files, or encoded.
func (r *run[K]) takeAs(files bool) *modelSnapshot[K] {
	m := &modelSnapshot[K]{model: clone(r.model), wm: r.wm, now: *r.now, done: make(chan struct{})}
	r.rewriteSometimes()
	f := r.store.Freeze()
	store := func() { m.sections, m.err = encode(f) }
	switch chain := r.store.Chain(); {
	case !files || r.backend.Reopen == nil:
	case f.HasFiles():
		store = r.storage.store(f, m.keep)
	case chain != nil && f.IsInMemory() && !r.rehashed:
		store = r.storage.chain(f, chain, r.store, m.keepSections)
	}
	go func() {
		defer close(m.done)
		store()
		f.Release()
	}()
	r.moments = append(r.moments, m)
	r.t.Cleanup(func() { <-m.done })
	return m
}

// finish restores a snapshot and compares it with the model at its barrier.
func (r *run[K]) finish(m *modelSnapshot[K]) {
	r.t.Helper()
	<-m.done
	r.check(m.err)
	o := newRun[K](r.t.(*testing.T), Heap, whole(), 1, r.key)
	defer o.close()
	*o.now = m.now
	o.wm = m.wm
	r.readStored(m)
	o.restore(m.sections, whole())
	o.model = clone(m.model)
	o.all()
	o.fireAll(entry.EventTime)
	o.fireAll(entry.ProcessingTime)
}

// end waits for the snapshots in progress and compares the remaining state with the model.
func (r *run[K]) end() {
	r.t.Helper()
	for _, m := range r.moments {
		<-m.done
		r.check(m.err)
	}
	r.all()
	r.fireAll(entry.EventTime)
	r.drop()
}

// all compares the state of all keys.
func (r *run[K]) all() {
	r.t.Helper()
	r.keys()
	keys := make([]K, 0, len(r.model))
	for k := range r.model {
		keys = append(keys, k)
	}
	for len(keys) > 0 {
		n := min(len(keys), 200)
		r.batch(keys[:n], nil)
		keys = keys[n:]
	}
}

// restoreInto restores a snapshot into backend b at the given parallelism and continues the run
// there.
func (r *run[K]) restoreInto(b Backend, m *modelSnapshot[K], parallelism int) {
	r.t.Helper()
	for sub := range parallelism {
		o := r.part(b, []*modelSnapshot[K]{m}, sub, parallelism)
		for range 30 {
			o.step()
		}
		o.end()
		o.close()
	}
}

// part restores one subtask's key groups from the snapshots of all earlier subtasks.
func (r *run[K]) part(b Backend, all []*modelSnapshot[K], sub, parallelism int) *run[K] {
	r.t.Helper()
	mine := keygroup.RangeOf(sub, parallelism, groups)
	now := new(int64)
	var stored []*Stored
	asFiles := b.Reopen != nil
	for _, m := range all {
		*now = max(*now, m.now)
		if asFiles = asFiles && m.stored != nil; asFiles && m.stored.Groups.Intersect(mine).Len() > 0 {
			stored = append(stored, m.stored)
		}
	}
	if !asFiles {
		stored = nil
	}
	o := newRunOf(r.t.(*testing.T), b, mine, uint64(sub), r.key, now, stored)
	for _, m := range all {
		o.wm = max(o.wm, m.wm)
		for k, c := range m.model {
			if mine.Contains(keygroup.Group(r.hash(k), groups)) {
				o.model[k] = c.clone()
			}
		}
		if stored == nil {
			r.readStored(m)
			o.restore(m.sections, mine)
		}
	}
	o.key = func(rng *rand.Rand) K {
		for {
			if k := r.key(rng); mine.Contains(keygroup.Group(r.hash(k), groups)) {
				return k
			}
		}
	}
	o.all()
	return o
}

// rescale restores a native snapshot at each parallelism in turn, each time from the snapshots of
// the previous parallelism.
func (r *run[K]) rescale(b Backend, m *modelSnapshot[K], parallelisms ...int) {
	r.t.Helper()
	before := []*modelSnapshot[K]{m}
	for _, p := range parallelisms {
		var after []*modelSnapshot[K]
		for sub := range p {
			o := r.part(b, before, sub, p)
			for range 20 {
				o.step()
			}
			m := o.takeAs(true)
			<-m.done
			o.check(m.err)
			after = append(after, m)
			o.end()
			o.close()
		}
		before = after
	}
}
