//go:build long

package operators

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// newSpilling returns a subtask on lsm with a budget of its own.
func newSpilling(t *testing.T, add operatorOf, budget int64) *subtask {
	s := newSubtask(t, add, onLSM)
	s.budget = memory.NewBudget(budget, 1)
	s.restart(false)
	return s
}

func (s *subtask) spilledRecords() int { return s.op.(operator.Spiller).SpilledRecords() }

// runFiles returns the paths of the files with spilled records.
func (s *subtask) runFiles() []string {
	paths, err := filepath.Glob(filepath.Join(s.disk.Dir(), "*.records"))
	expect.NoError(s.t, err)
	return paths
}

func requireSameSnapshots(t *testing.T, got, want []section) {
	t.Helper()
	if !reflect.DeepEqual(withoutTimes(got), withoutTimes(want)) {
		t.Fatal("the snapshots differ")
	}
}

// One input runs far ahead, with keys that repeat, collide and crowd, while snapshots are pending.
func TestSpilledJoinEqualsTheStore(t *testing.T) {
	forFixedSeeds(t, 4, func(t *testing.T, seed uint64) {
		const lead = 700
		add := intervalJoinOp(-20*ms, 30*ms)
		got, want := newSpilling(t, add, 3<<20), newSubtask(t, add, storeOnly)
		w := &workload{Rand: rand.New(rand.NewPCG(seed, 81)), keys: 30_000}
		batch := func(ahead int64) []rec {
			records := w.batch()
			for i := range records {
				r := &records[i]
				r.At += ahead
				r.Text = strings.Repeat("x", min(len(r.Text), 5000)+w.IntN(600))
				if strings.HasPrefix(r.Key, "hot") && w.IntN(4) > 0 { // The store must keep the crowded keys in memory.
					r.Key = fmt.Sprint(w.IntN(w.keys))
				}
			}
			return records
		}
		var pending func()
		most := 0
		for step := range 1200 {
			w.now += w.Int64N(3)
			second := step%2 == int(seed%2)
			records := batch(lead * int64(step%2))
			for _, s := range []*subtask{got, want} {
				s.push(second, records)
				s.advance(w.now - 15)
			}
			most = max(most, got.spilledRecords())
			if step%300 == 200 {
				part, stored := got.freeze(), want.encode(want.freeze())
				pending = func() { requireSameSnapshots(t, got.encode(part), stored) }
			} else if step%300 == 299 {
				pending()
			}
		}
		if most < 10_000 || !got.isByTime() {
			t.Errorf("at most %d records were in files, and IsByTime is %t", most, got.isByTime())
		}
		if seed < 2 {
			got.restore(got.checkpoint())
		} else {
			got.toggleMemory() // The files move to the store.
		}
		for step := range 200 {
			w.now += w.Int64N(6)
			records := batch(0)
			got.push(step%2 == 0, records)
			want.push(step%2 == 0, records)
		}
		if files := got.runFiles(); (len(files) > 0) != (seed < 2) {
			t.Errorf("%d files remain; a restore keeps records in files, and a lack of memory does not", len(files))
		}
		requireSameSnapshots(t, got.encode(got.freeze()), want.encode(want.freeze()))
		requireSameResults(t, got, want)
	})
}

func TestJoinFarAboveItsBudgetStaysByTime(t *testing.T) {
	t.Parallel()
	const budget, steps = 4 << 20, 600
	s := newSpilling(t, intervalJoinOp(0, time.Second), budget)
	var peak int64
	files := 0
	for step := range int64(steps) {
		s.push(true, uniqueKeys(step))
		peak, files = max(peak, s.pool.InUse()), max(files, len(s.runFiles()))
	}
	// The records take 12 times the budget. Without merges they would need about 60 files.
	if !s.isByTime() || s.entries() > steps || peak > budget || files > 24 || s.spilledRecords() < steps*500*9/10 {
		t.Fatalf("%d records are in at most %d files and %d keys in the store, with %d bytes in use", s.spilledRecords(), files, s.entries(), peak)
	}
	for step := range int64(steps) {
		s.push(false, uniqueKeys(step)[:50])
		s.advance(step)
	}
	s.advance(steps + time.Second.Milliseconds())
	if len(s.results) != steps*50 || len(s.runFiles()) > 0 {
		t.Errorf("%d results, want %d; %d files remain after their records have expired", len(s.results), steps*50, len(s.runFiles()))
	}
}

// A checkpoint writes all files, so their bound keeps it within its timeout. A stop must know of each pause.
func TestFilesAtTheirBoundMoveToTheStore(t *testing.T) {
	t.Parallel()
	const budget, steps = 4 << 20, 150
	add := intervalJoinOp(0, time.Second)
	got, want := newSubtaskAt(t, add, onLSM, 0, 1, 128), newSubtaskAt(t, add, fullCheckpoints, 0, 1, 128)
	got.budget, got.maxSpilled = memory.NewBudget(budget, 1), budget
	got.restart(false)
	for step := range int64(steps) {
		spilled, announced := got.spilledRecords(), got.diskWork
		got.push(true, uniqueKeys(step))
		want.push(true, uniqueKeys(step))
		if got.spilledRecords() != spilled && got.diskWork == announced {
			t.Fatalf("the files went from %d to %d records in a pause that was not announced", spilled, got.spilledRecords())
		}
		if spilled == 0 || got.isByTime() {
			continue
		}
		tables, err := filepath.Glob(filepath.Join(got.disk.Dir(), "*", "*.sst"))
		expect.NoError(t, err)
		if len(tables) != 1 || got.entries() > 1000 {
			t.Errorf("the move has left %d tables and %d cached keys, want one bulk load", len(tables), got.entries())
		}
	}
	other := got.disk.LazyTier("other")
	defer other.Close()
	if got.isByTime() || len(got.runFiles()) > 0 || other.LocalFileBytes() != 0 {
		t.Fatalf("%d records and %d bytes are still in files", got.spilledRecords(), other.LocalFileBytes())
	}
	requireSameSnapshots(t, got.encode(got.freeze()), want.encode(want.freeze()))
	for _, s := range []*subtask{got, want} {
		for step := range int64(steps) {
			s.push(false, uniqueKeys(step)[:50])
			s.advance(step)
		}
		s.advance(steps + time.Second.Milliseconds())
	}
	if left := got.encode(got.freeze()); len(left) > 0 || len(got.results) != steps*50 {
		t.Errorf("%d results, want %d; %d sections have not expired", len(got.results), steps*50, len(left))
	}
	requireSameResults(t, got, want)
}

// fillFiles returns a subtask that has written files, and the function that asks for all their records.
func fillFiles(t *testing.T) (s *subtask, readAll func() error) {
	const steps = 40
	s = newSpilling(t, intervalJoinOp(0, time.Second), 1<<20)
	for step := range int64(steps) {
		s.push(true, uniqueKeys(step))
	}
	if len(s.runFiles()) == 0 {
		t.Fatal("the subtask has written no file")
	}
	return s, func() (err error) {
		for step := int64(0); step < steps && err == nil; step++ {
			err = s.tryPush(false, uniqueKeys(step))
		}
		return err
	}
}

func requireDiskError(t *testing.T, err error, cause string) {
	t.Helper()
	if !errors.Is(err, heap.ErrTier) || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), "state.backend.lsm.dir") || strings.Contains(err.Error(), `key "`) {
		t.Errorf("the error is %v, want one of the disk with %q and a remedy, and without a key", err, cause)
	}
}

func TestDamagedFileFailsTheSubtaskAndItsCheckpoint(t *testing.T) {
	for cause, damage := range map[string]func(path string) error{
		"is shorter than": func(path string) error { return os.Truncate(path, 1000) },
		"has changed": func(path string) error {
			content, err := os.ReadFile(path)
			content[len(content)/2]++
			return errors.Join(err, os.WriteFile(path, content, 0o666))
		},
	} {
		s, readAll := fillFiles(t)
		expect.NoError(t, damage(s.runFiles()[0]))
		requireDiskError(t, s.take(snapshot.Checkpoint).store(), cause)
		requireDiskError(t, readAll(), cause)

		s, _ = fillFiles(t)
		expect.NoError(t, damage(s.runFiles()[0]))
		s.toggleMemory() // The files move to the store.
		requireDiskError(t, s.tryPush(true, uniqueKeys(100)), cause)
	}
}

// The open files stay readable, so no record is lost. The next file cannot be created.
func TestRemovedDirectoryFailsTheSubtaskAndSpoilsNoCheckpoint(t *testing.T) {
	s, readAll := fillFiles(t)
	want := s.encode(s.freeze())
	if err := os.RemoveAll(s.disk.Dir()); err != nil {
		t.Skip("this system does not remove open files:", err)
	}
	reader := newSubtask(t, intervalJoinOp(0, time.Second), fullCheckpoints)
	reader.restore(s.checkpoint())
	requireSameSnapshots(t, reader.encode(reader.freeze()), want)
	requireDiskError(t, readAll(), "no such file")
}

// fullFS has no room for spilled records.
type fullFS struct{ vfs.FS }

type fullFile struct{ vfs.File }

func (fullFile) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func (fs fullFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	if err == nil && strings.HasSuffix(name, ".records") {
		f = fullFile{f}
	}
	return f, err
}

func TestFullDiskFailsTheSubtask(t *testing.T) {
	s := newSpilling(t, intervalJoinOp(0, time.Second), 1<<20)
	first := s.disk
	s.openDisk(fullFS{vfs.Default})
	s.restart(false)
	expect.NoError(t, first.Close())
	var err error
	for step := int64(0); step < math.MaxInt8 && err == nil; step++ {
		err = s.tryPush(true, uniqueKeys(step))
	}
	requireDiskError(t, err, "free space on that disk")
	if files := s.runFiles(); len(files) > 0 {
		t.Errorf("the files %v remain", files)
	}
}

// One record with a later time keeps each file alive.
func TestExpiredRecordsLeaveTheFiles(t *testing.T) {
	t.Parallel()
	const steps, later, period = 150, 1_000_000, 1000
	add := intervalJoinOp(0, time.Second)
	got, want := newSpilling(t, add, 4<<20), newSubtask(t, add, fullCheckpoints)
	for _, s := range []*subtask{got, want} {
		for step := range int64(steps) {
			records := uniqueKeys(step)
			records[0].At = later
			s.push(true, records)
		}
		s.advance(later / 2)
	}
	for _, now := range []int64{1, period, 1 + period} {
		if n := got.spilledRecords(); n < steps*500/4 {
			t.Fatalf("the files have only %d records before they are due", n)
		}
		expect.NoError(t, got.op.(operator.Spiller).RewriteFiles(now, period))
	}
	if n := got.spilledRecords(); n == 0 || n > steps {
		t.Errorf("the files have %d records, of which at most %d are live", n, steps)
	}
	requireSameSnapshots(t, got.encode(got.freeze()), want.encode(want.freeze()))
	for _, s := range []*subtask{got, want} {
		s.push(false, []rec{{Key: "500", At: later}})
	}
	requireSameResults(t, got, want)
}
