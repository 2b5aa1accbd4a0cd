package lsm

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/sections"
	"github.com/weirstream/weir/state"
)

const (
	mapGroups   = 4
	mapLifetime = 1000
	mapDir      = "job/chk"
)

// mapBackend is a configuration of a mapStore. memory is 0 for the heap backend.
type mapBackend struct {
	name   string
	memory int64
	deltas bool
}

var (
	heapDeltas  = mapBackend{"heap deltas", 0, true}
	cachedMaps  = mapBackend{"lsm cached", 256 << 20, false}
	evictedMaps = mapBackend{"lsm evicting", 1000, false}
	growingMaps = mapBackend{"lsm outgrowing", 600 << 10, true}
)

// mapJob holds what outlives the stores of an operator with large maps.
type mapJob struct {
	t       testing.TB
	blobs   storage.Blobs
	now     int64
	attempt int64
	last    int64 // the id of the newest snapshot
	// stores is Options.Stores. maxParked, if not 0, replaces the constant.
	stores    int
	maxParked int64
	// declare, if not nil, declares more states.
	declare func(*state.Registry)
}

// written counts the patches, and the bytes of patches and of rows with maps.
type written struct{ patches, bytes int }

func (j *mapJob) check(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

// mapStore is one subtask of a mapJob.
type mapStore struct {
	*heap.Store[int64]
	job     *mapJob
	groups  keygroup.Range
	uploads *snapshot.Uploads
	tier    *countingTier
	close   func()

	n      state.Value[int64]
	names  state.Map[string, int64]
	recent state.Map[int64, string]
	timers state.Timers
}

// mapSnapshot is the snapshot of a mapStore.
type mapSnapshot struct {
	groups keygroup.Range
	sub    snapshot.Subtask
	states []snapshot.State
	key    codec.Format
	files  []snapshot.File
	// bytes is the size of the files that the snapshot has added.
	bytes int64
}

// open returns a store that is restored from the given snapshots.
func (j *mapJob) open(b mapBackend, groups keygroup.Range, from []*mapSnapshot) *mapStore {
	s, cur, pool := &mapStore{job: j, groups: groups}, &entry.Cursor{}, memory.NewPool(0)
	reg := (*state.Registry)(cell.NewRegistry("op").Bind(cur))
	s.n = state.ValueIn[int64](reg, "n")
	s.names = state.MapIn[string, int64](reg, "names")
	s.recent = state.MapIn[int64, string](reg, "recent", state.TTL(mapLifetime*time.Millisecond, state.OnReadAndWrite, state.CleanupIncremental(20)))
	s.timers = state.EventTimers(reg)
	if j.declare != nil {
		j.declare(reg)
	}
	o := heap.Options{Operator: "op", Fields: append((*cell.Registry)(reg).Fields(), heap.NewTimerField(entry.EventTime)), Cursor: cur,
		MaxParallelism: mapGroups, Range: groups, Pool: pool, Clock: func() int64 { return j.now }, Incremental: b.deltas}
	var d *Disk
	var err error
	if b.memory > 0 {
		d, err = Open(Options{Dir: "state", Memory: 1 << 20, Stores: j.stores, Incremental: true, FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler)})
		j.check(err)
		d.maxParked = cmp.Or(j.maxParked, maxParked)
		s.openTier(d, &o, from)
		o.Share = memory.NewBudget(b.memory, 1).Share()
	}
	s.Store, err = heap.New[int64](o)
	j.check(err)
	s.close = func() {
		s.Close()
		if n := pool.InUse(); n != 0 {
			j.t.Errorf("%d bytes in use after Close", n)
		}
		j.check(pool.Close())
		if d != nil {
			j.check(d.Close())
		}
	}
	var files []snapshot.File
	for _, old := range from {
		files = append(files, old.files...)
		if !o.Filled {
			j.load(old, groups, s.Loader())
		}
		if old.groups == groups && s.Chain() != nil {
			s.Chain().ResumeFrom(&old.sub, old.states)
		}
	}
	s.Core().ScheduleRewrites(5, j.last, nil) // The clock of the rewrites is the id of the checkpoint.
	j.attempt++
	s.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: "l", Attempt: j.attempt, Stage: "op"}, files)
	return s
}

// openTier reuses the files of the snapshots if all of them are native.
func (s *mapStore) openTier(d *Disk, o *heap.Options, from []*mapSnapshot) {
	var stored []*Stored
	for _, old := range from {
		if old.groups.Intersect(s.groups).Len() == 0 {
			continue
		}
		if old.sub.Native == nil {
			stored = nil
			break
		}
		stored = append(stored, s.job.stored(old))
	}
	var tier *Tier
	var err error
	o.Filled = len(stored) > 0
	if o.Filled {
		tier, err = d.Reopen(s.job.t.Context(), "op", s.groups, stored)
	} else {
		tier = d.LazyTier("op")
	}
	s.job.check(err)
	s.tier = &countingTier{Tier: tier}
	o.Tier, o.Stored, o.AlwaysFlush = s.tier, tier.Stored(), true
}

func (j *mapJob) stored(s *mapSnapshot) *Stored {
	files := map[string]snapshot.File{}
	for _, f := range s.files {
		files[f.Name] = f
	}
	stored, err := NewStored(j.blobs, mapDir, s.sub.Native, files, s.groups)
	j.check(err)
	return stored
}

// smallBuffer makes a loader take its key groups for large ones, and so receive its collections in pieces.
type smallBuffer struct{ snapshot.Loader }

func (smallBuffer) BufferBytes() int { return 100 }

// load restores the part of a snapshot that is in groups. Half of the key groups count as large.
func (j *mapJob) load(s *mapSnapshot, groups keygroup.Range, to snapshot.Loader) {
	ctx, op := j.t.Context(), &snapshot.Operator{ID: "op", KeyFormat: &s.key, States: s.states}
	if groups = groups.Intersect(s.groups); groups.Len() == 0 {
		return
	}
	if s.sub.Native != nil {
		v, err := OpenSnapshot(ctx, j.stored(s))
		j.check(err)
		j.check(errors.Join(v.Load(groups, op, s.states, to), v.Close()))
		return
	}
	chain, err := snapshot.OpenChain(ctx, j.blobs, mapDir, s.files, groups)
	j.check(err)
	for g := groups.First; g <= groups.Last; g++ {
		j.check(chain.Load(ctx, g, op, []snapshot.Loader{to, smallBuffer{to}}[(g+int(j.attempt))%2]))
	}
}

// read calls fn with the sections of a snapshot that are in groups.
func (j *mapJob) read(s *mapSnapshot, groups keygroup.Range, fn func(int, snapshot.State, int, []byte) error) {
	ctx := j.t.Context()
	if groups = groups.Intersect(s.groups); groups.Len() == 0 {
		return
	}
	if s.sub.Native != nil {
		v, err := OpenSnapshot(ctx, j.stored(s))
		j.check(err)
		j.check(errors.Join(v.Sections(groups, s.key, s.states, fn), v.Close()))
		return
	}
	chain, err := snapshot.OpenChain(ctx, j.blobs, mapDir, s.files, groups)
	j.check(err)
	all, err := sections.Read(ctx, chain, &snapshot.Operator{ID: "op", KeyFormat: &s.key, States: s.states}, groups)
	j.check(err)
	for _, sec := range all {
		j.check(fn(sec.Group, sec.State, sec.Count, sec.Data))
	}
}

// chainPart implements heap.ChainPart.
type chainPart struct {
	*heap.Frozen
	of *mapSnapshot
}

func (p chainPart) States() []snapshot.State { return p.of.states }
func (p chainPart) KeyFormat() codec.Format  { return p.of.key }

// store stores a checkpoint as a task does.
func (s *mapStore) store(ctx context.Context, f *heap.Frozen, id int64) (_ *mapSnapshot, err error) {
	out := &mapSnapshot{groups: s.groups, states: s.States(), key: s.KeyFormat()}
	up := s.uploads.Begin(id, s.job.blobs, mapDir, true)
	if f.HasFiles() {
		out.sub.Native, err = f.StoreNative(ctx, up)
	} else {
		err = s.Chain().Store(ctx, chainPart{f, out}, up, &out.sub)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range out.sub.DataFiles() {
		for _, file := range up.Files() {
			if file.Name != name {
				continue
			}
			out.files = append(out.files, file)
			if _, old := up.Usable(name); !old {
				out.bytes += file.Size
			}
		}
	}
	up.Done()
	return out, nil
}

// checkpoint takes a checkpoint that completes.
func (s *mapStore) checkpoint() *mapSnapshot {
	f := s.Freeze()
	defer f.Release()
	s.job.last++
	out, err := s.store(s.job.t.Context(), f, s.job.last)
	s.job.check(err)
	s.uploads.Complete(s.job.last)
	return out
}

// countingTier counts what is written to a tier.
type countingTier struct {
	heap.Tier
	evicted, flushed, overlaid written
	calls                      tierCalls
	// failing makes the next bulk load report an error, before or after it is committed.
	failing, afterCommit bool
}

var errInjected = errors.New("injected failure")

func (c *countingTier) Change() heap.Changes {
	c.calls.batches++
	return countedChanges{c.Tier.Change(), &c.evicted}
}

func (c *countingTier) Load() (heap.Changes, error) {
	l, err := c.Tier.Load()
	if c.failing {
		c.failing, l = false, failingChanges{l, c.afterCommit}
	}
	return countedChanges{l, &c.flushed}, err
}

func (c *countingTier) Files() heap.TierFiles { return countedFiles{c.Tier.Files(), &c.overlaid} }

func (w *written) add(row []byte) {
	if heap.IsPatch(row) {
		w.patches++
	} else if len(row) < 64 {
		return
	}
	w.bytes += len(row)
}

type countedChanges struct {
	heap.Changes
	n *written
}

func (c countedChanges) Put(key, row []byte) error {
	c.n.add(row)
	return c.Changes.Put(key, row)
}

type failingChanges struct {
	heap.Changes
	afterCommit bool
}

func (c failingChanges) Commit() error {
	if c.afterCommit {
		return errors.Join(errInjected, c.Changes.Commit())
	}
	c.Abort()
	return errInjected
}

type countedFiles struct {
	heap.TierFiles
	n *written
}

func (c countedFiles) Overlay() heap.Rows { return countedRows{c.TierFiles.Overlay(), c.n} }

type countedRows struct {
	heap.Rows
	n *written
}

func (c countedRows) Put(key, row []byte) error {
	c.n.add(row)
	return c.Rows.Put(key, row)
}
