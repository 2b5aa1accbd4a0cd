//go:build long

package operators

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// A backlog of backlogSteps has 60,000 records, which would take about four times restoreBudget in the store.
const restoreBudget, backlogSteps = 4 << 20, 120

// newBacklog returns a join in memory whose second input is ahead.
func newBacklog(t *testing.T, groups int) *subtask {
	s := newSubtaskAt(t, intervalJoinOp(0, time.Second), incrementalCheckpoints, 0, 1, groups)
	for step := range int64(backlogSteps) {
		s.push(true, uniqueKeys(step))
	}
	return s
}

// newRestoring returns a subtask on lsm that has restoreBudget from its next restore on.
func newRestoring(t *testing.T, add operatorOf, index, parallelism, groups int) *subtask {
	s := newSubtaskAt(t, add, onLSM, index, parallelism, groups)
	s.budget = memory.NewBudget(restoreBudget, 1)
	return s
}

// catchUp sends the subtask's partners for some records of the steps in [from, to), and expires those steps.
func (s *subtask) catchUp(from, to int64) {
	hasher, _ := keygroup.NewHasher[string]()
	own := keygroup.RangeOf(s.index, s.parallelism, s.groups)
	isForeign := func(r rec) bool { return !own.Contains(keygroup.Group(hasher.Hash(r.Key), s.groups)) }
	for step := from; step < to; step++ {
		s.push(false, slices.DeleteFunc(uniqueKeys(step)[:40], isForeign))
		s.advance(step)
	}
}

// A restore streams a few large key groups, and decompresses each of many small ones at once.
func TestRestoredJoinStaysByTime(t *testing.T) {
	t.Parallel()
	for _, groups := range []int{2, 128} {
		want := newBacklog(t, groups)
		stored := []*takenSnapshot{want.checkpoint()}
		want.catchUp(0, backlogSteps)
		for _, parallelism := range []int{2, 1} {
			var all subtask
			var next []*takenSnapshot
			for index := range parallelism {
				s := newRestoring(t, intervalJoinOp(0, time.Second), index, parallelism, groups)
				s.restore(stored...)
				next = append(next, s.checkpoint()) // No record has arrived yet.
				restored := s.spilledRecords()
				if !s.isByTime() || s.entries() > 0 || s.pool.InUse() > restoreBudget/4 {
					t.Fatalf("%d records are in files and %d keys in the store, with %d bytes", restored, s.entries(), s.pool.InUse())
				}
				s.catchUp(0, backlogSteps*2/3)
				if left := s.spilledRecords(); left > restored*2/3 || !s.isByTime() {
					t.Errorf("the files have %d of %d records after two thirds have expired", left, restored)
				}
				s.catchUp(backlogSteps*2/3, backlogSteps)
				all.results = append(all.results, s.results...)
			}
			requireSameResults(t, &all, want)
			stored = next
		}
	}
}

func TestRestoredFilesMoveToTheStore(t *testing.T) {
	t.Parallel()
	want := newBacklog(t, 16)
	stored, sections := want.checkpoint(), want.encode(want.freeze())
	want.catchUp(0, backlogSteps)
	for name, restore := range map[string]func(*subtask){
		"at their bound": func(s *subtask) {
			s.maxSpilled = 1 << 20
			s.restore(stored)
		},
		"without memory": func(s *subtask) {
			s.budget = memory.NewBudget(200<<10, 1)
			s.restore(stored)
		},
		"without input": func(s *subtask) {
			s.restore(stored)
			for range 3 {
				s.checkpoint()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newRestoring(t, intervalJoinOp(0, time.Second), 0, 1, 16)
			restore(s)
			if s.isByTime() || len(s.runFiles()) > 0 {
				t.Errorf("%d records are in files", s.spilledRecords())
			}
			requireSameSnapshots(t, s.encode(s.freeze()), sections)
			s.catchUp(0, backlogSteps)
			requireSameResults(t, s, want)
		})
	}
}

// Whether a partner at the watermark finds a record depends on when the record has arrived, and on the key's timer.
func TestRestoredFilesExpireAsTheStoreDoes(t *testing.T) {
	t.Parallel()
	const wm = 1
	for _, change := range []string{"none", "overdue timers", "lower watermark", "other bounds"} {
		t.Run(change, func(t *testing.T) {
			add := intervalJoinOp(0, time.Second)
			old := newBacklog(t, 4)
			old.restart(false) // The keys now have timers.
			old.op.(stage.Interruptible).Announce(wm)
			if change != "overdue timers" {
				old.advance(wm)
			}
			var fresh []rec
			for i := range 50 {
				fresh = append(fresh, rec{Key: fmt.Sprint("fresh", i%25), N: int64(i), At: wm})
			}
			old.push(true, fresh)
			stored := old.checkpoint()
			if change == "lower watermark" {
				stored.part.Watermark = nil
			} else if change == "other bounds" {
				add = intervalJoinOp(-5*ms, 10*ms)
			}
			got, want := newRestoring(t, add, 0, 1, 4), newSubtaskAt(t, add, fullCheckpoints, 0, 1, 4)
			for _, s := range []*subtask{got, want} {
				s.restore(stored)
				s.advance(wm)
				s.push(false, fresh)
				s.catchUp(wm, 20)
			}
			if got.spilledRecords() == 0 {
				t.Error("no record is in a file")
			}
			requireSameResults(t, got, want)
			requireSameSnapshots(t, got.encode(got.freeze()), want.encode(want.freeze()))
		})
	}
}

// A delta on top of the restored file would bring the expired records back.
func TestCheckpointOmitsRestoredFilesThatHaveExpired(t *testing.T) {
	s, _ := fillFiles(t)
	s.restart(false)
	if s.spilledRecords() == 0 {
		t.Fatal("no record is in a file")
	}
	s.advance(math.MaxInt32)
	s.restart(false)
	if left := s.encode(s.freeze()); len(left) > 0 {
		t.Errorf("%d sections have returned", len(left))
	}
}

func TestFullDiskFailsTheRestore(t *testing.T) {
	s, _ := fillFiles(t)
	first := s.disk
	s.openDisk(fullFS{vfs.Default})
	stored := s.checkpoint()
	s.onOpen = func(err error) { requireDiskError(t, err, "free space on that disk") }
	s.restore(stored)
	expect.NoError(t, first.Close())
	if files := s.runFiles(); len(files) > 0 {
		t.Errorf("the files %v remain", files)
	}
}
