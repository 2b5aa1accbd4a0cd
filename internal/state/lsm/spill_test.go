package lsm

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/spill"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/state"
)

// elementRows counts the rows of spilled collections.
func (s *mapStore) elementRows() (n int) {
	s.job.check(s.tier.Elements().Scan(spill.GroupKey(0), lastKey, func(_, _ []byte) bool { n++; return true }))
	return n
}

func TestSpilledCollectionsLeaveNoRows(t *testing.T) {
	var list state.List[int64]
	j := &mapJob{t: t, blobs: mem.New(), declare: func(r *state.Registry) {
		list = state.ListIn[int64](r, "list", state.TTL(mapLifetime*time.Millisecond))
	}}
	b := mapBackend{memory: memory.NoBudget}
	s := j.open(b, keygroup.RangeOf(0, 1, mapGroups), nil)
	eachKey(s.Store, 0, 8, func(k int64) {
		for i := range k * 200 {
			j.check(errors.Join(s.recent.Put(i, "text"), list.Add(i)))
		}
	})
	all, from := s.elementRows(), []*mapSnapshot{s.checkpoint()}
	eachKey(s.Store, 0, 8, func(int64) { j.check(errors.Join(s.recent.Clear(), list.Clear())) })
	if n := s.elementRows(); n != 0 || all == 0 {
		t.Errorf("Clear leaves %d of %d rows", n, all)
	}
	s.close()

	// Each row goes to one subtask, where it expires although its key is never used again.
	j.now += mapLifetime
	for g := range mapGroups {
		s := j.open(b, keygroup.Range{First: g, Last: g}, from)
		all -= s.elementRows()
		hasher, _ := keygroup.NewHasher[int64]()
		for k := int64(100); k < 10_000; k++ {
			if keygroup.Group(hasher.Hash(k), mapGroups) == g {
				eachKey(s.Store, k, 1, func(int64) {})
			}
		}
		if keys, _ := s.Keys(g); len(keys) > 0 || s.elementRows() > 0 {
			t.Errorf("key group %d keeps the keys %v and %d rows", g, keys, s.elementRows())
		}
		s.close()
	}
	if all != 0 {
		t.Errorf("the subtasks have %d rows fewer than the snapshot", all)
	}
}

// Each subtask numbers its collections from 1, so after scaling in, several key groups have the same ids.
func TestSpilledCollectionsOfMergedSubtasksStayApart(t *testing.T) {
	j, b := &mapJob{t: t, blobs: mem.New()}, mapBackend{memory: memory.NoBudget}
	hasher, _ := keygroup.NewHasher[int64]()
	const keys = 20
	var from []*mapSnapshot
	for g := range mapGroups {
		s := j.open(b, keygroup.Range{First: g, Last: g}, nil)
		for k := range int64(keys) {
			if keygroup.Group(hasher.Hash(k), mapGroups) == g {
				eachKey(s.Store, k, 1, func(int64) { j.check(s.recent.Put(-k, "text")) })
			}
		}
		from = append(from, s.checkpoint())
		s.close()
	}
	s := j.open(b, keygroup.RangeOf(0, 1, mapGroups), from)
	defer s.close()
	eachKey(s.Store, 0, keys, func(k int64) {
		if got := slices.Collect(s.recent.Keys()); !slices.Equal(got, []int64{-k}) {
			t.Errorf("key %d has the entries %v", k, got)
		}
	})
}

// Recent small rows do not show that the next keys are large. Neither a batch nor timers may load them all.
func TestLargeValuesAreLoadedAFewAtATime(t *testing.T) {
	const keys, size = 100, 256 << 10
	var text state.Value[string]
	j := &mapJob{t: t, blobs: mem.New(), declare: func(r *state.Registry) { text = state.ValueIn[string](r, "text") }}
	s := j.open(mapBackend{memory: 1 << 20}, keygroup.RangeOf(0, 1, mapGroups), nil)
	defer s.close()
	hasher, _ := keygroup.NewHasher[int64]()
	var large []int64
	var hashes []uint32
	eachKey(s.Store, 0, keys, func(k int64) {
		large, hashes = append(large, k), append(hashes, hasher.Hash(k))
		j.check(errors.Join(text.Set(strings.Repeat("x", size)), s.timers.SetMillis(k)))
	})
	forget := func() { eachKey(s.Store, keys, 3000, func(int64) {}) }
	reads := 0
	read := func(int64) error {
		if v, err := text.Get(); len(v) != size || s.Len() > keys/3 {
			t.Fatalf("a value has %d bytes, with %d keys in memory; error %v", len(v), s.Len(), err)
		}
		reads++
		return nil
	}
	for forget(); len(large) > 0; {
		n := s.BindSome(large, hashes)
		for i := range n {
			s.Seek(i)
			j.check(read(0))
		}
		large, hashes = large[n:], hashes[n:]
	}
	forget()
	for more := true; more; {
		_, more, _ = s.AdvanceEventTime(keys, 1000, read)
	}
	if reads != 2*keys {
		t.Errorf("%d values were read, want %d", reads, 2*keys)
	}
}
