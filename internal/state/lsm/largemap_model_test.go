//go:build long

package lsm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
)

// keyModel is the expected state of one key. recent keeps expired entries until they are read or
// removed: a snapshot may still have those, but no others.
type keyModel struct {
	n      int64
	names  map[string]int64
	recent map[int64]timedText
}

type timedText struct {
	text string
	at   int64
}

func newKeyModel() *keyModel {
	return &keyModel{names: map[string]int64{}, recent: map[int64]timedText{}}
}

type mapModel map[int64]*keyModel

func (m mapModel) clone() mapModel {
	c := mapModel{}
	for k, v := range m {
		c[k] = &keyModel{v.n, maps.Clone(v.names), maps.Clone(v.recent)}
	}
	return c
}

// add decodes a section into m.
func (m mapModel) add(_ int, st snapshot.State, _ int, data []byte) error {
	item := func(src *[]byte, size int) (b []byte) {
		b, *src, _ = snapshot.Item(*src, size)
		return b
	}
	number := func(src *[]byte) int64 { return int64(binary.LittleEndian.Uint64(item(src, 8))) }
	for len(data) > 0 {
		key := number(&data)
		value := item(&data, st.Format.Size)
		if m[key] == nil {
			m[key] = newKeyModel()
		}
		k := m[key]
		if st.Name == "n" {
			k.n = number(&value)
		}
		if st.Kind != "map" {
			continue
		}
		count, n := binary.Uvarint(value)
		have := len(k.names) + len(k.recent)
		for value = value[n:]; len(value) > 0; {
			if st.TTL {
				at, id := number(&value), number(&value)
				k.recent[id] = timedText{string(item(&value, 0)), at}
			} else {
				name := string(item(&value, 0))
				k.names[name] = number(&value)
			}
		}
		if got := len(k.names) + len(k.recent) - have; got != int(count) {
			return fmt.Errorf("key %d, state %s: %d distinct entries, but a count of %d", key, st.Name, got, count)
		}
	}
	return nil
}

// compare returns how the snapshot got differs from m at the time now.
func (m mapModel) compare(got mapModel, now int64) error {
	if len(got) != len(m) {
		return fmt.Errorf("%d keys, want %d", len(got), len(m))
	}
	for key, want := range m {
		have := got[key]
		if have == nil || have.n != want.n || !maps.Equal(have.names, want.names) {
			return fmt.Errorf("key %d has a wrong number or wrong names", key)
		}
		for id, v := range want.recent {
			if v.at+mapLifetime > now && have.recent[id] != v {
				return fmt.Errorf("key %d, entry %d: %v, want %v", key, id, have.recent[id], v)
			}
		}
		for id, v := range have.recent {
			if want.recent[id] != v {
				return fmt.Errorf("key %d, entry %d: %v, want %v", key, id, v, want.recent[id])
			}
		}
	}
	return nil
}

// mapRun is a random program on the subtasks of a mapJob.
type mapRun struct {
	mapJob
	rng    *rand.Rand
	stores []*mapStore
	model  mapModel
	// pending holds the functions that end the pending snapshots, oldest first.
	pending []func()
	// completed is the newest completed checkpoint, and completedModel its contents.
	completed      []*mapSnapshot
	completedModel mapModel
	// patches counts the patches by where they were written.
	patches map[string]int
}

// mapKeys is the number of map keys that the program uses. A map is large from about 2,000 entries.
const mapKeys = 3600

func nameOf(i int) string { return strconv.Itoa(i) + strings.Repeat("-", i%8/7*30) }

// change makes random changes to one key.
func (r *mapRun) change() {
	key := r.rng.Int64N(1 + r.rng.Int64N(4))
	r.with(key, func(s *mapStore, m *keyModel) { r.changeCurrent(s, key, m) })
}

// fillCache uses many keys without maps, so that a small cache evicts the others.
func (r *mapRun) fillCache() {
	for key := range int64(200) {
		r.with(100+key, func(*mapStore, *keyModel) {})
	}
}

// with makes a key current, increments its number and calls fn.
func (r *mapRun) with(key int64, fn func(*mapStore, *keyModel)) {
	if r.model[key] == nil {
		r.model[key] = newKeyModel()
	}
	hasher, _ := keygroup.NewHasher[int64]()
	for _, s := range r.stores {
		if s.groups.Contains(keygroup.Group(hasher.Hash(key), mapGroups)) {
			eachKey(s.Store, key, 1, func(int64) {
				r.count(s, key, r.model[key])
				fn(s, r.model[key])
			})
		}
	}
}

func (r *mapRun) count(s *mapStore, key int64, m *keyModel) {
	if n, err := s.n.Get(); n != m.n || err != nil {
		r.t.Fatalf("key %d holds %d, want %d; error %v", key, n, m.n, err)
	}
	m.n++
	r.check(s.n.Set(m.n))
}

func (r *mapRun) changeCurrent(s *mapStore, key int64, m *keyModel) {
	r.check(s.timers.SetMillis(1 << 40))
	switch how := r.rng.IntN(200); {
	case how == 0:
		delete(r.model, key)
		r.check(errors.Join(s.n.Clear(), s.names.Clear(), s.recent.Clear(), s.timers.DeleteMillis(1<<40)))
	case how == 1:
		clear(m.names)
		r.check(s.names.Clear())
	case how == 2:
		clear(m.recent)
		r.check(s.recent.Clear())
	case how == 3:
		r.changeEntries(s, m, 2*mapKeys, 10)
	case how < 6 || len(m.names) < mapKeys/2 && how < 170:
		r.changeEntries(s, m, mapKeys, 0)
	case how < 16:
		if got := maps.Collect(s.names.All()); !maps.Equal(got, m.names) {
			r.t.Fatalf("key %d has %d names, want %d, or they differ", key, len(got), len(m.names))
		}
	case how < 60:
		r.changeEntries(s, m, r.rng.IntN(200), 2)
	default:
		r.changeEntries(s, m, r.rng.IntN(8), 3)
	}
}

// changeEntries reads and changes n entries of both maps. removals in ten changes are removals.
func (r *mapRun) changeEntries(s *mapStore, m *keyModel, n, removals int) {
	for range n {
		i, v := r.rng.IntN(mapKeys), r.rng.Int64()
		name, id := nameOf(i), int64(i)
		if got, _, err := s.names.Get(name); got != m.names[name] || err != nil {
			r.t.Fatalf("name %q holds %d, want %d; error %v", name, got, m.names[name], err)
		}
		if r.rng.IntN(10) < removals {
			delete(m.names, name)
			delete(m.recent, id)
			r.check(errors.Join(s.names.Remove(name), s.recent.Remove(id)))
			continue
		}
		m.names[name] = v
		r.check(s.names.Put(name, v))
		want, ok := m.recent[id]
		if ok = ok && want.at+mapLifetime > r.now; ok && v%2 == 0 {
			if got, _, err := s.recent.Get(id); got != want.text || err != nil {
				r.t.Fatalf("entry %d holds %q, want %q; error %v", id, got, want.text, err)
			}
		} else {
			want.text = nameOf(int(v % 1000))
			r.check(s.recent.Put(id, want.text))
		}
		m.recent[id] = timedText{want.text, r.now}
	}
}

// The outcomes of a snapshot. All higher numbers mean that it completes.
const (
	aborted = iota
	flushFails
	uploadFails
	notCompleted
	canonical
	outcomes = 10
)

// barrier starts a snapshot, which stays pending.
func (r *mapRun) barrier(b mapBackend) {
	r.last++
	id, outcome, want, now := r.last, r.rng.IntN(outcomes), r.model.clone(), r.now
	if outcome == flushFails {
		r.finish(0) // no other flush may take the failure
	}
	var frozen []*heap.Frozen
	flushed := make(chan error, len(r.stores))
	for _, s := range r.stores {
		if b != cachedMaps || len(r.pending) == 0 { // A rewrite waits for the flushes that this backend puts off.
			r.check(s.Core().Rewrite(id, r.t.Context().Err))
		}
		f := s.Freeze()
		frozen = append(frozen, f)
		switch {
		case outcome == flushFails && f.HasFiles():
			s.tier.failing, s.tier.afterCommit = true, r.rng.IntN(2) == 0
			if err := f.FlushDirty(true); !errors.Is(err, errInjected) {
				r.t.Fatalf("the flush returned %v", err)
			}
		case b == cachedMaps:
		case outcome == aborted:
			f.Release()
		default: // A store that evicts waits for the flush.
			go func() { flushed <- f.FlushDirty(outcome != canonical) }()
			continue
		}
		flushed <- nil
	}
	r.pending = append(r.pending, func() {
		for range frozen {
			r.check(<-flushed)
		}
		got := mapModel{}
		var stored []*mapSnapshot
		for i, f := range frozen {
			if s := r.end(r.stores[i], f, id, outcome, got); s != nil {
				stored = append(stored, s)
			}
		}
		if outcome < notCompleted {
			return
		}
		if err := want.compare(got, now); err != nil {
			r.t.Fatalf("snapshot %d on %s: %v", id, b.name, err)
		}
		if outcome > canonical {
			r.completed, r.completedModel = stored, want
			for _, s := range r.stores {
				s.uploads.Complete(id)
			}
		}
	})
}

// end ends the snapshot of a subtask and, unless it fails, decodes it into got.
func (r *mapRun) end(s *mapStore, f *heap.Frozen, id int64, outcome int, got mapModel) *mapSnapshot {
	defer f.Release()
	switch outcome {
	case aborted, flushFails:
	case uploadFails:
		ctx, cancel := context.WithCancel(r.t.Context())
		cancel()
		_, _ = s.store(ctx, f, id) // it succeeds if nothing has changed
	case canonical:
		for g := s.groups.First; g <= s.groups.Last; g++ {
			r.check(f.EncodeGroup(g, sectionFunc(func(st snapshot.State, count int, data []byte) error { return got.add(g, st, count, data) })))
		}
	default:
		out, err := s.store(r.t.Context(), f, id)
		r.check(err)
		r.read(out, s.groups, got.add)
		r.countDeltaPatches(out)
		return out
	}
	return nil
}

func (r *mapRun) countDeltaPatches(s *mapSnapshot) {
	if len(s.sub.Deltas) == 0 {
		return
	}
	last := s.files[len(s.files)-1]
	f, err := snapshot.OpenFile(r.t.Context(), r.blobs, "job/"+strings.TrimPrefix(last.Name, "../"), last)
	r.check(err)
	for _, g := range f.Groups() {
		sections, err := f.ReadGroup(r.t.Context(), g)
		r.check(err)
		for h, _, err := sections.Next(); err == nil; h, _, err = sections.Next() {
			if h.State.Kind == snapshot.MapPatchKind {
				r.patches["deltas"] += h.Count
			}
		}
	}
}

// finish ends the pending snapshots except for the newest keep.
func (r *mapRun) finish(keep int) {
	for len(r.pending) > keep {
		end := r.pending[0]
		r.pending = r.pending[1:]
		end()
	}
}

// stop closes the stores.
func (r *mapRun) stop() {
	r.finish(0)
	for _, s := range r.stores {
		if s.tier != nil {
			r.patches["rows of their own"] += s.elementRows()
			r.patches["flushes"] += s.tier.flushed.patches
			r.patches["overlays"] += s.tier.overlaid.patches
		}
		s.close()
	}
	r.stores = nil
}

// restart restores the newest completed checkpoint.
func (r *mapRun) restart(b mapBackend, parallelism int) {
	r.stop()
	r.model = r.completedModel.clone()
	for i := range parallelism {
		r.stores = append(r.stores, r.open(b, keygroup.RangeOf(i, parallelism, mapGroups), r.completed))
	}
}

// Large maps equal plain Go maps, in the stores and in every snapshot, while they change, expire and
// are evicted, while snapshots are pending or fail, and after restores into any backend.
func TestLargeMapsMatchModel(t *testing.T) {
	all := []mapBackend{heapDeltas, cachedMaps, evictedMaps, growingMaps}
	wanted := []string{"deltas", "overlays", "rows of their own", "rows of their own"}
	for i, b := range all {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			patches := map[string]int{}
			for seed := range uint64(*seeds) {
				r := &mapRun{mapJob: mapJob{t: t, blobs: mem.New()}, rng: rand.New(rand.NewPCG(seed, uint64(i))), patches: patches}
				parallelism := 1
				for life, b := range []mapBackend{b, b, b, all[(i+1+int(seed)%3)%len(all)]} {
					r.mapJob.stores = life % 2 * manyStores // Every second life parks its databases.
					r.restart(b, parallelism)
					for range 20 {
						for range r.rng.IntN(10) {
							r.change()
							if r.rng.IntN(12) == 0 {
								r.fillCache()
							}
						}
						r.now += r.rng.Int64N(45)
						r.barrier(b)
						r.finish(r.rng.IntN(5) / 2)
					}
					if r.attempt > 1 { // the first restore continues the files of a chain
						parallelism = 1 + r.rng.IntN(3)
					}
				}
				r.stop()
			}
			t.Log(patches)
			if patches[wanted[i]] == 0 {
				t.Errorf("no changes in %s: the case tests little", wanted[i])
			}
		})
	}
}
