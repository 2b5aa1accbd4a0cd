//go:build long

package lsm

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// series takes the checkpoints of a store that uses its tier.
type series struct {
	*modeled
	blobs   storage.Blobs
	uploads *snapshot.Uploads
	id      int64
	// seen has the names of all uploaded files, and bytes is their size.
	seen  map[string]bool
	bytes int64
}

func newSeries(s *modeled) *series {
	uploads := snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: 1, Stage: "op"}, nil)
	return &series{modeled: s, blobs: mem.New(), uploads: uploads, seen: map[string]bool{}}
}

// checkpoint stores the state, and compares the result with the model.
func (s *series) checkpoint() *Stored {
	s.id++
	f, dir := s.Freeze(), snapshot.CheckpointDir("job", s.id)
	defer f.Release()
	up := s.uploads.Begin(s.id, s.blobs, dir, true)
	native, err := f.StoreNative(s.t.Context(), up)
	s.check(err)
	up.Done()
	s.uploads.Complete(s.id)
	s.bytes += up.Bytes()
	for _, file := range up.Files() {
		s.seen[file.Name] = true
	}
	return s.wantStored(up, s.blobs, dir, native, s.model)
}

// change sets or deletes n keys from first on.
func (s *series) change(first, n int64) {
	eachKey(s.Store, first, n, func(k int64) {
		if (k+s.id)%3 == 0 {
			delete(s.model, k)
			s.check(s.n.Clear())
			return
		}
		s.model[k] = s.id
		s.check(s.n.Set(s.id))
	})
}

// countingFS counts the files that are created or linked, apart from those of the shared database.
func countingFS(files *atomic.Int64) vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		addsFile := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpLink
		if addsFile && !strings.Contains(op.Path, "-shared") {
			files.Add(1)
		}
		return nil
	}))
}

func TestSlowParkedStorePaysForItsChanges(t *testing.T) {
	const keys, checkpoints = 2000, 60
	var local atomic.Int64
	d := parkingDisk(t, countingFS(&local), 16<<20)
	s := newSeries(newModeled(t, d.LazyTier("op"), heap.Options{Share: memory.NewBudget(8<<10, 1).Share()}))
	s.set(keys, 0)
	s.checkpoint()
	local.Store(0)
	uploaded, bytes := len(s.seen), s.bytes
	for i := range int64(checkpoints) {
		s.change(0, 4)           // These keys are hot.
		s.change(100+i%5*10, 10) // These are in the journal several times.
		s.change(200+i*10, 10)
		s.checkpoint()
	}
	// An update for each checkpoint takes about 25 local files and three uploads.
	uploaded, bytes = len(s.seen)-uploaded, s.bytes-bytes
	if local.Load() > 5*checkpoints || uploaded > checkpoints*3/2 || bytes > checkpoints*8<<10 {
		t.Errorf("%d checkpoints have added %d local files, and uploaded %d with %d bytes", checkpoints, local.Load(), uploaded, bytes)
	}

	stored := s.checkpoint()
	tier, err := d.Reopen(t.Context(), "op", stored.Groups, []*Stored{stored})
	s.check(err)
	restored := newModeled(t, tier, heap.Options{Share: memory.NewBudget(8<<10, 1).Share(), Filled: true})
	restored.model = s.model
	restored.verify(keys)
}

func TestIdleParkedStoreWritesNoFile(t *testing.T) {
	var local atomic.Int64
	d := parkingDisk(t, countingFS(&local), 16<<20)
	s := newSeries(newModeled(t, d.LazyTier("op"), heap.Options{Share: memory.NewBudget(8<<10, 1).Share()}))
	s.set(2000, 0)
	s.checkpoint()
	s.change(0, 1)
	for range maxOverlaid / overlayCost {
		s.checkpoint()
	}
	local.Store(0)
	bytes := s.bytes
	s.checkpoint()
	if local.Load() != 0 || s.bytes != bytes {
		t.Errorf("the checkpoint has added %d local files, and uploaded %d bytes", local.Load(), s.bytes-bytes)
	}
}

// The links that snapshots share stay for as long as one of them needs them, and no longer.
func TestSharedLinksOutliveAnUpdate(t *testing.T) {
	fs := vfs.NewMem()
	tier := parkingDisk(t, fs, 16<<20).LazyTier("op")
	capture := func() heap.TierFiles {
		files := tier.Files()
		must(t, files.Capture())
		return files
	}
	must(t, put(tier, 0))
	first, second := capture(), capture()
	must(t, first.Close())
	must(t, put(tier, 1))
	must(t, capture().Close())
	for _, file := range second.List() {
		r, err := second.Open(file.Name)
		must(t, err)
		must(t, r.Close())
	}
	must(t, second.Close())
	tier.Close()
	if left, err := fs.List("state"); err != nil || len(left) > 0 {
		t.Errorf("the tier has left %v; error %v", left, err)
	}
}

// The records alone would pay for a survey only after thousands of checkpoints.
func TestSlowStoreLeavesItsTierAfterFewCheckpoints(t *testing.T) {
	const budget, keys, records, most = 1 << 20, 2000, 10, 8
	b := memory.NewBudget(budget, 8)
	backlog := b.Share()
	backlog.Add(budget - 8<<10)
	for range 30 { // Many large shares make the guarantee of each small.
		b.Share().Describe(true, 0)
	}
	s := newSeries(newModeled(t, parkingDisk(t, vfs.NewMem(), 16<<20).LazyTier("op"), heap.Options{Share: b.Share()}))
	s.set(keys, 0)
	backlog.Close()
	for cache := s.Core().Cache(); !cache.IsSurveyDue(records) || !cache.LeaveTier(); {
		if s.id == most {
			t.Fatalf("the store uses its tier after %d checkpoints", most)
		}
		s.change(0, records)
		s.checkpoint()
	}
	s.verify(keys)
}
