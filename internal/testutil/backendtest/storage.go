package backendtest

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// snapshotStorage is the in-memory checkpoint storage of a store's snapshots.
type snapshotStorage struct {
	blobs   storage.Blobs
	uploads *snapshot.Uploads
	groups  keygroup.Range
	last    int64
}

func newSnapshotStorage(groups keygroup.Range) *snapshotStorage {
	return &snapshotStorage{
		blobs: mem.New(), groups: groups,
		uploads: snapshot.NewUploads(snapshot.Writer{Lineage: "lineage", Attempt: 1, Stage: "op", Subtask: groups.First}, nil),
	}
}

// store returns the function that stores a snapshot.
func (s *snapshotStorage) store(f *heap.Frozen, keep func(int64, *Stored, error)) func() {
	s.last++
	id, dir := s.last, snapshot.CheckpointDir("job", s.last)
	up := s.uploads.Begin(id, s.blobs, dir, true)
	return func() {
		n, err := f.StoreNative(context.Background(), up)
		if err != nil {
			keep(id, nil, err)
			return
		}
		up.Done()
		files := byName(up)
		keep(id, &Stored{s.blobs, dir, n, files, s.groups}, nil)
	}
}

// byName returns the files that a snapshot lists, by name.
func byName(up *snapshot.Upload) map[string]snapshot.File {
	files := map[string]snapshot.File{}
	for _, f := range up.Files() {
		files[f.Name] = f
	}
	return files
}

// chainPart adds the store's states and key format to a snapshot, to implement heap.ChainPart.
type chainPart struct {
	*heap.Frozen
	states []snapshot.State
	key    codec.Format
}

func (d chainPart) States() []snapshot.State { return d.states }
func (d chainPart) KeyFormat() codec.Format  { return d.key }

// chain returns the function that stores a snapshot in a chain of deltas.
func (s *snapshotStorage) chain(f *heap.Frozen, c *heap.Chain, of interface {
	States() []snapshot.State
	KeyFormat() codec.Format
}, keep func(int64, []section, error)) func() {
	s.last++
	id, dir := s.last, snapshot.CheckpointDir("job", s.last)
	up, part := s.uploads.Begin(id, s.blobs, dir, true), chainPart{f, slices.Clone(of.States()), of.KeyFormat()}
	return func() {
		var sub snapshot.Subtask
		if err := c.Store(context.Background(), part, up, &sub); err != nil {
			keep(id, nil, err)
			return
		}
		up.Done()
		files := byName(up)
		var chain []snapshot.File
		for _, name := range sub.DataFiles() {
			chain = append(chain, files[name])
		}
		op := &snapshot.Operator{ID: "op", KeyFormat: new(part.KeyFormat()), States: part.States()}
		sections, err := readChain(s.blobs, dir, chain, op, s.groups)
		keep(id, sections, err)
	}
}

func (m *modelSnapshot[K]) keepSections(id int64, all []section, err error) {
	m.id, m.sections, m.err = id, all, err
}

func (m *modelSnapshot[K]) keep(id int64, s *Stored, err error) { m.id, m.stored, m.err = id, s, err }

// readStored reads the sections of a snapshot that is stored as files.
func (r *run[K]) readStored(m *modelSnapshot[K]) {
	r.t.Helper()
	if m.stored == nil || m.sections != nil {
		return
	}
	seen := map[string]bool{}
	r.backend.Read(r.t, m.stored, r.store.KeyFormat(), func(group int, st snapshot.State, count int, data []byte) error {
		name := fmt.Sprint(group, " ", st.Name)
		if seen[name] || !m.stored.Groups.Contains(group) {
			return fmt.Errorf("section %s occurs twice or is outside key groups %v", name, m.stored.Groups)
		}
		seen[name] = true
		m.sections = append(m.sections, section{Group: group, State: st, Count: count, Data: bytes.Clone(data)})
		return nil
	})
}
