//go:build long

package operators

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	sectionfile "github.com/weirstream/weir/internal/testutil/sections"
)

// takenSnapshot is the snapshot of a subtask, which is stored as a worker stores it.
type takenSnapshot struct {
	of      *subtask
	barrier stage.Barrier
	part    stage.Part
	uploads *snapshot.Uploads
	// write sets either sections or the other fields. bytes is the size of the new files.
	sections []section
	sub      snapshot.Subtask
	files    map[string]snapshot.File
	bytes    int64
}

// take passes a barrier to the operator.
func (s *subtask) take(kind snapshot.Kind) *takenSnapshot {
	s.barriers++
	c := &takenSnapshot{of: s, barrier: stage.Barrier{ID: s.barriers, Kind: kind}, uploads: s.uploads, files: map[string]snapshot.File{}}
	var err error
	c.part, err = s.op.Snapshot(&c.barrier)
	expect.NoError(s.t, err)
	s.t.Cleanup(c.part.Keyed.Release)
	expect.NoError(s.t, c.part.Keyed.FlushDirty(kind != snapshot.Savepoint))
	return c
}

func (c *takenSnapshot) dir() string { return snapshot.CheckpointDir("job", c.barrier.ID) }

// write stores a checkpoint, and releases its state.
func (c *takenSnapshot) write() *takenSnapshot {
	expect.NoError(c.of.t, c.store())
	return c
}

func (c *takenSnapshot) store() error {
	s := c.of
	defer c.part.Keyed.Release()
	up := c.uploads.Begin(c.barrier.ID, s.blobs, c.dir(), true)
	stored, err := c.part.Keyed.(stage.StoringPart).Store(s.t.Context(), &c.barrier, up, &c.sub)
	if err != nil {
		return err
	}
	if !stored {
		c.sections = s.encode(c.part)
	}
	up.Done()
	for _, f := range up.Files() {
		c.files[f.Name] = f
	}
	c.bytes = up.Bytes()
	return nil
}

// complete lets later checkpoints refer to the files.
func (c *takenSnapshot) complete() *takenSnapshot {
	c.uploads.Complete(c.barrier.ID)
	return c
}

func (s *subtask) checkpoint() *takenSnapshot { return s.take(snapshot.Checkpoint).write().complete() }

// database returns the files of a snapshot that is stored as those of a tier.
func (c *takenSnapshot) database() *lsm.Stored {
	stored, err := lsm.NewStored(c.of.blobs, c.dir(), c.sub.Native, c.files, c.part.Keyed.Groups())
	expect.NoError(c.of.t, err)
	return stored
}

// load passes the state in some key groups to a loader.
func (c *takenSnapshot) load(groups keygroup.Range, to snapshot.Loader) error {
	t, keyed := c.of.t, c.part.Keyed
	op := &snapshot.Operator{ID: "op", States: keyed.States(), KeyFormat: new(keyed.KeyFormat()), MaxParallelism: c.of.groups}
	groups = groups.Intersect(keyed.Groups())
	switch {
	case groups.Len() == 0:
	case c.sub.Native != nil:
		v, err := lsm.OpenSnapshot(t.Context(), c.database())
		expect.NoError(t, err)
		return cmp.Or(v.Load(groups, op, c.sub.Native.States, to), v.Close())
	case c.sub.File != "":
		var files []snapshot.File
		for _, name := range c.sub.DataFiles() {
			files = append(files, c.files[name])
		}
		chain, err := snapshot.OpenChain(t.Context(), c.of.blobs, c.dir(), files, groups)
		expect.NoError(t, err)
		return chain.LoadRange(t.Context(), groups, op, to)
	}
	var all []sectionfile.Section
	for _, sec := range c.sections {
		all = append(all, sectionfile.Section{Group: sec.group, State: sec.state, Count: sec.count, Data: []byte(sec.data)})
	}
	return sectionfile.Load(t.Context(), all, keyed.KeyFormat(), groups, to)
}

// restore replaces the operator with one that has restored the snapshots of all subtasks, which have the
// same watermark. From its own snapshot, a subtask also reuses the files.
func (s *subtask) restore(all ...*takenSnapshot) {
	first := all[0]
	from := &stage.Restore{States: first.part.Keyed.States(), KeyFormat: first.part.Keyed.KeyFormat(), Watermark: first.part.Watermark, MaxEventTime: new(int64(math.MinInt64))}
	if first.part.Expiry != nil {
		from.Expiry = *first.part.Expiry
	}
	for _, c := range all {
		from.Interrupted = from.Interrupted || c.part.Interrupted
		*from.MaxEventTime = max(*from.MaxEventTime, *cmp.Or(c.part.MaxEventTime, new(int64(math.MaxInt64))))
	}
	from.Keyed = func(groups keygroup.Range, to snapshot.Loader) error {
		for _, c := range all {
			if err := c.load(groups, to); err != nil {
				return err
			}
		}
		return nil
	}
	s.reused, s.database = nil, nil
	if first.of == s {
		from.Chain, s.reused = &first.sub, slices.Collect(maps.Values(first.files))
		if first.sub.Native != nil && s.setting == onLSM {
			s.database = first.database()
		}
	}
	expect.NoError(s.t, s.op.Close())
	s.open(from)
}

// restart replaces the operator with one that has restored its final snapshot.
// If lowered is true, it starts without a watermark, as it does when the restore discards event time.
func (s *subtask) restart(lowered bool) {
	c := s.take(snapshot.Final).write()
	if lowered {
		c.part.Watermark, c.part.Interrupted, c.part.Expiry = nil, false, new(snapshot.NoExpiry())
	}
	s.restore(c)
}
