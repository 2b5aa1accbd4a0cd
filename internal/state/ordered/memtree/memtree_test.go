package memtree

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func newSharing(t *testing.T, budget int64) *store {
	pool := memory.NewPool(budget)
	s := New(pool, "view").(*store)
	s.Share(memory.NewArena(pool), nil)
	t.Cleanup(func() {
		s.Close()
		s.values.Close()
		if n := pool.InUse(); n != 0 {
			t.Errorf("%d bytes are in use after Close", n)
		}
		expect.NoError(t, pool.Close())
	})
	return s
}

func (s *store) putShared(key, value string) error {
	h := s.values.Alloc(len(value))
	copy(s.values.Bytes(h, len(value)), value)
	return s.PutBlock([]byte(key), memory.Span{Block: h, Len: len(value)})
}

func randomKey(r *rand.Rand) string {
	switch r.IntN(200) {
	case 0:
		return ""
	case 1:
		return strings.Repeat("b", 35_000*r.IntN(3)) + fmt.Sprint(r.IntN(3))
	}
	return []string{"", "a long common prefix/", "\xff"}[r.IntN(3)] + fmt.Sprint(r.IntN(500))
}

// version is a snapshot with the entries that it must have.
type version struct {
	ordered.Snapshot
	model map[string]string
}

func (v version) check(t *testing.T, r *rand.Rand) {
	keys := slices.Sorted(maps.Keys(v.model))
	for i := range 8 {
		var b ordered.Bounds
		key, descending := randomKey(r), i&1 > 0
		if i&2 > 0 {
			b.From([]byte(key))
		}
		if i&4 > 0 {
			b.Before([]byte(randomKey(r)))
		}
		want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !b.Contains([]byte(k)) })
		if descending {
			slices.Reverse(want)
		}
		c, err := v.Walk(b, descending)
		expect.NoError(t, err)
		for _, k := range want {
			if key, value, ok := c.Next(); !ok || string(key) != k || string(value) != v.model[k] {
				t.Fatalf("got %.30q=%.30q, %t; want %.30q=%.30q", key, value, ok, k, v.model[k])
			}
		}
		if key, _, ok := c.Next(); ok {
			t.Fatalf("%.30q follows the last key", key)
		}
		expect.NoError(t, c.Close())
		got, found := "", false
		expect.NoError(t, v.Get([]byte(key), func(value []byte) { got, found = string(value), true }))
		if value, has := v.model[key]; got != value || found != has {
			t.Fatalf("%.30q has %.30q, %t; want %.30q, %t", key, got, found, value, has)
		}
	}
}

func TestSnapshotsEqualAModel(t *testing.T) {
	s, r, model := newSharing(t, 0), rand.New(rand.NewPCG(1, 2)), map[string]string{}
	var open []version
	for round := range 150 {
		for range r.IntN(600) {
			key, value := randomKey(r), strings.Repeat(fmt.Sprint(r.IntN(100)), r.IntN(20)+r.IntN(300)/299*40_000)
			model[key] = value
			switch {
			case r.IntN(20) < 1+round/25%2*19: // The store grows and shrinks in turns.
				delete(model, key)
				expect.NoError(t, s.Delete([]byte(key)))
			case r.IntN(2) == 0:
				expect.NoError(t, s.putShared(key, value))
			default:
				expect.NoError(t, s.Put([]byte(key), []byte(value)))
			}
		}
		snapshot, err := s.Snapshot()
		expect.NoError(t, err)
		open = append(open, version{snapshot, maps.Clone(model)})
		for keep := min(r.IntN(8), 149-round); len(open) > keep; {
			i := r.IntN(len(open))
			open[i].check(t, r)
			open[i].Close()
			open = slices.Delete(open, i, i+1)
		}
	}
	s.reclaim()
	for key := range model {
		expect.NoError(t, s.Delete([]byte(key)))
	}
	if s.pages.Live() != 0 || s.values.Live() != 0 || s.indexBytes != 0 {
		t.Errorf("the empty store has %d bytes of pages, %d of values and %d of index", s.pages.Live(), s.values.Live(), s.indexBytes)
	}
}

func TestOldSnapshotKeepsOnlyItsOwnVersion(t *testing.T) {
	s := newSharing(t, 64<<10)
	for i := range 1000 {
		expect.NoError(t, s.putShared("key", strings.Repeat("x", 1000)))
		snapshot, err := s.Snapshot()
		expect.NoError(t, err)
		expect.NoError(t, s.putShared("key", strings.Repeat("y", 1000)))
		if i == 0 {
			t.Cleanup(snapshot.Close)
		} else {
			snapshot.Close()
		}
	}
}

func TestEntriesFillTheBudget(t *testing.T) {
	const budget, valueBytes = 2 << 20, 16
	for _, factor := range []uint64{1, 0x9e3779b97f4a7c15} { // The keys ascend, or are scattered.
		s, n := newSharing(t, budget), uint64(0)
		var err error
		for ; err == nil; n++ {
			err = s.Put(binary.BigEndian.AppendUint64(nil, n*factor), make([]byte, valueBytes))
		}
		expect.Error(t, err, "budget exceeded", `operator "view" sorted rows`)
		t.Logf("%d bytes per entry", budget/n)
		if budget/n > 8+valueBytes+16 {
			t.Errorf("only %d entries fit", n)
		}
	}
}
