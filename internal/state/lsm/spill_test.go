package lsm

import (
	"errors"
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
