//go:build long

package lsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/state"
)

// pair is a map key whose encoding does not sort like its value.
type pair struct {
	Name  string
	Score float32
}

// padded is a value whose encoding differs from its bytes in memory.
type padded struct {
	Odd bool
	N   int64
}

// visit is a value that is packed in memory once it replaces another.
type visit struct {
	Recent []int64
	At     time.Time
}

// history is a random program whose steps depend only on its seed and on what it reads.
type history struct {
	mapJob
	rng  *rand.Rand
	read []string
}

func (h *history) note(values ...any) { h.read = append(h.read, fmt.Sprint(values...)) }

func useMap[K comparable, V any](h *history, m state.Map[K, V], key func(int) K, value func(int) V) func() {
	var step func(depth int)
	step = func(depth int) {
		k := key(h.rng.IntN(400) - 200)
		switch how := h.rng.IntN(100); {
		case how < 25:
			h.check(m.Put(k, value(h.rng.IntN(1000))))
		case how < 45:
			h.check(m.Remove(k))
		case how < 60:
			h.note(m.Get(k))
		case how < 65:
			h.note(m.Contains(k))
		case how < 70:
			h.note(m.IsEmpty())
		case how < 73:
			h.note(m.Len())
		case how < 74:
			h.check(m.Clear())
		case how < 84 && depth == 0:
			for range 200 {
				h.check(m.Put(key(h.rng.IntN(400)-200), value(how)))
			}
		case depth == 0 || depth == 1 && how > 97:
			entries, left := m.All(), h.rng.IntN(1+h.rng.IntN(300))
			if how%2 == 0 {
				entries = m.From(k)
			}
			for k, v := range entries {
				h.note(k, v)
				if how%3 == 0 {
					h.check(m.Remove(k))
				}
				if h.rng.IntN(4) == 0 {
					step(depth + 1)
				}
				left--
				if left < 0 {
					break
				}
			}
			h.check(m.Err())
		}
	}
	return func() { step(0) }
}

func useList[T any](h *history, l state.List[T], value func(int) T) func() {
	var step func(depth int)
	step = func(depth int) {
		switch how := h.rng.IntN(100); {
		case how < 50:
			h.check(l.Add(value(h.rng.IntN(1000))))
		case how < 55:
			h.note(l.Len())
		case how < 60:
			h.note(l.Get())
		case how < 61:
			h.check(l.Clear())
		case how < 63:
			h.check(l.Update([]T{value(1), value(2)}[:h.rng.IntN(3)]))
		case depth > 0:
		case how < 85:
			values := make([]T, h.rng.IntN(200))
			for i := range values {
				values[i] = value(i)
			}
			h.check(l.AddAll(values...))
		default:
			for v := range l.All() {
				h.note(v)
				if h.rng.IntN(50) == 0 {
					step(1)
				}
				if h.rng.IntN(300) == 0 {
					break
				}
			}
			h.check(l.Err())
		}
	}
	return func() { step(0) }
}

func useVisit(h *history, v state.Value[visit], value func(int) visit) func() {
	return func() {
		h.note(v.Get())
		h.check(v.Set(value(h.rng.IntN(1000))))
	}
}

func (h *history) declareAll(r *state.Registry) []func() {
	const lifetime = mapLifetime * time.Millisecond
	number := func(i int) int32 { return int32(i) }
	text := func(i int) string { return strings.Repeat("\x00a"[i&1:], max(i, -i)%40) }
	both := func(i int) pair { return pair{text(i % 5), float32(i) / 8} }
	wide := func(i int) padded { return padded{i%2 == 1, int64(i)} }
	visited := func(i int) visit { return visit{[]int64{1, 2, 3, 1 << (i % 64)}, time.UnixMilli(int64(i)).UTC()} }
	return []func(){
		useMap(h, state.MapIn[int32, string](r, "a"), number, text),
		useMap(h, state.MapIn[pair, padded](r, "b", state.TTL(lifetime, state.CleanupIncremental(100))), both, wide),
		useMap(h, state.MapIn[int32, pair](r, "c", state.TTL(lifetime, state.OnReadAndWrite)), number, both),
		useMap(h, state.MapIn[string, struct{}](r, "d"), text, func(int) struct{} { return struct{}{} }),
		useList(h, state.ListIn[string](r, "e"), text),
		useList(h, state.ListIn[padded](r, "f", state.TTL(lifetime)), wide),
		useList(h, state.ListIn[pair](r, "g", state.TTL(lifetime, state.OnReadAndWrite)), both),
		useMap(h, state.MapIn[int32, visit](r, "h"), number, visited),
		useVisit(h, state.ValueIn[visit](r, "i", state.TTL(lifetime)), visited),
	}
}

// parkingLimits has the value of maxParked for the backends that park their databases, by name.
var parkingLimits = map[string]int64{"parked": maxParked, "parked at first": 96 << 10}

// runHistory returns what a history reads. Each life of the job has one of the backends, and ends with a crash
// that loses the steps which ran while its last checkpoint was pending.
func runHistory(t *testing.T, seed uint64, lives ...mapBackend) (read []string, spilled bool) {
	h := &history{mapJob: mapJob{t: t, blobs: mem.New()}, rng: rand.New(rand.NewPCG(seed, 0))}
	hasher, _ := keygroup.NewHasher[int64]()
	var completed []*mapSnapshot
	for _, b := range lives {
		h.stores, h.maxParked = 1, parkingLimits[b.name]
		if h.maxParked > 0 {
			h.stores = manyStores
		}
		var uses [][]func()
		h.declare = func(r *state.Registry) { uses = append(uses, h.declareAll(r)) }
		stores := make([]*mapStore, 1+h.rng.IntN(3))
		for i := range stores {
			stores[i] = h.open(b, keygroup.RangeOf(i, len(stores), mapGroups), completed)
		}
		work := func(steps int) {
			for range steps {
				key := h.rng.Int64N(6)
				use := h.rng.IntN(len(uses[0]))
				repeats := 1 + h.rng.IntN(3)
				for i, s := range stores {
					if s.groups.Contains(keygroup.Group(hasher.Hash(key), mapGroups)) {
						eachKey(s.Store, key, 1, func(int64) {
							for range repeats {
								uses[i][use]()
							}
						})
					}
				}
				h.now += h.rng.Int64N(5)
			}
		}
		for range 4 {
			work(100)
			frozen, flushed := make([]*heap.Frozen, len(stores)), make(chan error)
			for i, s := range stores {
				frozen[i] = s.Freeze()
				go func() { flushed <- frozen[i].FlushDirty(true) }()
			}
			work(40)
			for range stores {
				h.check(<-flushed)
			}
			h.last, completed = h.last+1, nil
			for i, s := range stores {
				out, err := s.store(t.Context(), frozen[i], h.last)
				h.check(err)
				frozen[i].Release()
				s.uploads.Complete(h.last)
				completed, spilled = append(completed, out), spilled || out.sub.Native != nil && h.stored(out).spilled
			}
		}
		for _, s := range stores {
			s.close()
		}
	}
	return h.read, spilled
}

// The heap backend is the model for maps and lists that spill, after every operation or now and then.
func TestSpilledCollectionsMatchModel(t *testing.T) {
	always, sometimes := mapBackend{"always", memory.NoBudget, true}, mapBackend{"sometimes", 150 << 10, true}
	parked, atFirst := mapBackend{"parked", memory.NoBudget, true}, mapBackend{"parked at first", memory.NoBudget, true}
	for seed := range uint64(*seeds) {
		want, _ := runHistory(t, seed, heapDeltas, heapDeltas, heapDeltas, heapDeltas)
		for _, lives := range [][]mapBackend{
			{always, always, always, heapDeltas}, {sometimes, sometimes, cachedMaps, heapDeltas}, {heapDeltas, always, cachedMaps, sometimes},
			{atFirst, parked, parked, always},
		} {
			got, spilled := runHistory(t, seed, lives...)
			for i := range min(len(got), len(want)) {
				if got[i] != want[i] {
					t.Fatalf("seed %d on %v: read %d is %.200q, want %.200q", seed, lives, i, got[i], want[i])
				}
			}
			if len(got) != len(want) || !spilled {
				t.Errorf("seed %d on %v: %d reads, want %d; spilled: %v", seed, lives, len(got), len(want), spilled)
			}
		}
	}
}
