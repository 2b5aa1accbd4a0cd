package operator

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/state"
)

// plain is a keyed operator whose states a test declares.
type plain struct {
	Keyed
	states func(*state.Registry)
}

func (p *plain) DeclareStates(r *state.Registry) (States, error) {
	p.states(r)
	return RegistryStates(r), nil
}

func openPlain(t *testing.T, keys *KeyType, now func() int64, states func(*state.Registry)) *Keyed {
	t.Helper()
	f, err := NewFactory("op", keys, erased.Of[int](), func() Stateful { return &plain{states: states} })
	if err != nil {
		t.Fatal(err)
	}
	op, pool := f.NewOperator().(*plain), memory.NewPool(0)
	t.Cleanup(func() {
		if err := errors.Join(op.Close(), pool.Close()); err != nil {
			t.Error(err)
		}
	})
	err = op.Open(&stage.Context{
		Context: t.Context(), Operator: "op", Parallelism: 1, MaxParallelism: 16, Pool: pool,
		Logger: slog.New(slog.DiscardHandler), Metrics: new(stage.Metrics), Now: now,
	})
	if err != nil {
		t.Fatal(err)
	}
	return &op.Keyed
}

// A large store binds a batch in chunks. Keys repeat across the chunks of a batch, while insertions
// and removals move their entries, and the clock of the TTL shares Tick with the chunks.
func TestBatchInChunks(t *testing.T) {
	const keys, batches, largest = 150_000, 1000, 1024
	var count state.Value[int64]
	var clock int64
	k := openPlain(t, KeyTypeOf[int64](), func() int64 { return clock / 50 }, func(r *state.Registry) {
		count = state.ValueIn[int64](r, "count", state.TTL(time.Hour))
	})
	rng := rand.New(rand.NewPCG(1, 2))
	want := map[int64]int64{}
	chunked := 0
	for range batches {
		batch := make([]int64, 1+rng.IntN(largest))
		for i := range batch {
			batch[i] = rng.Int64N(keys)
			if rng.IntN(4) == 0 {
				batch[i] = batch[rng.IntN(i+1)]
			}
		}
		rows := batchtest.Keyed(batch, make([]int64, len(batch)), func(key int64) int64 { return key })
		if err := k.BeginBatch(rows, rows.Times); err != nil {
			t.Fatal(err)
		}
		for i, key := range batch {
			k.Tick(i)
			k.Seek(i)
			n, err := count.Get()
			if err != nil || n != want[key] || k.CurrentKey() != key {
				t.Fatalf("key %d: the entry of key %d has the count %d, want %d (error: %v)", key, k.CurrentKey(), n, want[key], err)
			}
			if lag := clock/50 - k.Cursor.Now; lag > 3 {
				t.Fatalf("the clock of the TTL is %d ms behind", lag)
			}
			clock++
			if rng.IntN(8) == 0 {
				delete(want, key)
				err = count.Clear()
			} else {
				want[key]++
				err = count.Set(n + 1)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if k.batch.first > 0 {
			chunked++
		}
		k.EndBatch()
	}
	if k.Len() != len(want) {
		t.Errorf("the store has %d keys, want %d", k.Len(), len(want))
	}
	if memory.CanPrefetch && chunked < batches/10 {
		t.Errorf("only %d batches were bound in chunks", chunked)
	}
}

// A large store finds the entries of its timers between the callbacks. The advance is interrupted at any
// timer, references are stale, and removals move the entries.
func TestTimersOfALargeStore(t *testing.T) {
	const keys, times = 40_000, 3000
	var owner state.List[string]
	k := openPlain(t, KeyTypeOf[string](), nil, func(r *state.Registry) {
		owner = state.ListIn[string](r, "owner")
		state.EventTimers(r)
	})
	rng := rand.New(rand.NewPCG(1, 2))
	want := map[string]int64{}
	last := int64(0)
	var done []string
	k.OnTimer = func(p erased.Ref, _ entry.Domain, at int64) error {
		key := *erased.As[string](p)
		if got := slices.Collect(owner.All()); want[key] != at || at < last || !slices.Equal(got, []string{key}) {
			t.Fatalf("key %q with the state %q fires at %d after %d, want %d", key, got, at, last, want[key])
		}
		last = at
		if rng.IntN(3) == 0 {
			want[key] += rng.Int64N(50)
			k.SetTimer(entry.EventTime, want[key])
			return nil
		}
		done = append(done, key)
		return owner.Clear()
	}
	hasher, err := keygroup.NewHasher[string]()
	if err != nil {
		t.Fatal(err)
	}
	all, hashes := make([]string, keys), make([]uint32, keys)
	for i := range all {
		all[i] = strings.Repeat(strconv.Itoa(i)+",", 1+i%9)
	}
	hasher.HashAll(all, hashes)
	err = k.VisitKeys(erased.SliceOf(all), hashes, func(p erased.Ref) error {
		key := *erased.As[string](p)
		replaced := rng.Int64N(times)
		k.SetTimer(entry.EventTime, replaced)
		k.Cursor.Timers.Delete(entry.EventTime, replaced)
		want[key] = rng.Int64N(times)
		k.SetTimer(entry.EventTime, want[key])
		return owner.Update([]string{key})
	})
	for wm := int64(0); wm < 2*times; wm += rng.Int64N(100) {
		for more := true; more && err == nil; {
			more, err = k.Advance(wm, 1+rng.IntN(400))
		}
	}
	slices.Sort(all)
	slices.Sort(done)
	if err != nil || !slices.Equal(done, all) || k.Len() != 0 {
		t.Errorf("%d of %d keys have fired and %d remain (error: %v)", len(done), keys, k.Len(), err)
	}
}

// Short strings take 16 times as much memory as their stored form.
func TestPeekChargesTheDecodedValue(t *testing.T) {
	type item struct{ A, B string }
	type row struct{ Items []item }
	const items, itemBytes = 10_000, 32
	var value state.Value[row]
	k := openPlain(t, KeyTypeOf[int64](), nil, func(r *state.Registry) { value = state.ValueIn[row](r, "row") })
	rows := batchtest.Keyed([]int64{7}, []int64{0}, func(key int64) int64 { return key })
	if err := k.Loop(func(*stage.Rows, int) error { return value.Set(row{make([]item, items)}) })(rows); err != nil {
		t.Fatal(err)
	}
	var charged int
	_, err := k.Peek(liveread.Item{Key: int64(7), Hash: rows.Hashes[0], State: "row", Admit: func(int) error { return nil }, Charge: func(bytes int) error {
		charged += bytes
		return liveread.ErrNoMemory
	}})
	if !errors.Is(err, liveread.ErrNoMemory) || charged/items != itemBytes {
		t.Errorf("%d bytes were charged for %d items of %d bytes; error: %v", charged, items, itemBytes, err)
	}
}

// An operator that gets no further input frees what a snapshot has saved.
func TestACompletedCheckpointFreesItsMemory(t *testing.T) {
	var count state.Value[int64]
	k := openPlain(t, KeyTypeOf[int64](), nil, func(r *state.Registry) { count = state.ValueIn[int64](r, "count") })
	rows := batchtest.Keyed([]int64{1, 2, 3}, make([]int64, 3), func(key int64) int64 { return key })
	write := k.Loop(func(*stage.Rows, int) error { return count.Set(1) })
	first := write(rows)
	before := k.Context.Pool.InUse()
	part, err := k.Snapshot(&stage.Barrier{ID: 1})
	if err := errors.Join(first, err, write(rows)); err != nil {
		t.Fatal(err)
	}
	during := k.Context.Pool.InUse()
	part.Keyed.Release()
	if err := k.CheckpointComplete(1); err != nil {
		t.Fatal(err)
	}
	if after := k.Context.Pool.InUse(); during <= before || after != before {
		t.Errorf("%d bytes are in use before the checkpoint, %d during it and %d after it", before, during, after)
	}
}
