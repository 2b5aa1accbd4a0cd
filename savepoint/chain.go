package savepoint

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// chain is the keyed state of a subtask that is stored as a full data file and deltas.
type chain struct {
	files *snapshot.Chain
	op    *snapshot.Operator
}

// openChain opens the data files of a subtask.
func (s *Snapshot) openChain(ctx context.Context, op *snapshot.Operator,
	sub *snapshot.Subtask,
) (*snapshot.Chain, error) {
	if op.KeyFormat == nil || op.MaxParallelism <= 0 {
		return nil, malformed("operator %q has keyed state but no key format or max parallelism", op.ID)
	}
	var files []snapshot.File
	for _, name := range sub.DataFiles() {
		for _, f := range s.meta.Files {
			if f.Name == name {
				files = append(files, f)
			}
		}
	}
	c, err := snapshot.OpenChain(ctx, s.blobs, s.dir, files, keygroup.Range{First: 0, Last: op.MaxParallelism - 1})
	if err != nil {
		return nil, fmt.Errorf("operator %q, subtask %d: %w", op.ID, sub.Index, err)
	}
	return c, nil
}

// chainLocations returns the key groups of a subtask whose state is a chain.
func (s *Snapshot) chainLocations(ctx context.Context, op *snapshot.Operator, sub *snapshot.Subtask) ([]groupLocation, error) {
	c, err := s.openChain(ctx, op, sub)
	if err != nil {
		return nil, err
	}
	var locations []groupLocation
	for _, g := range c.Groups() {
		locations = append(locations, groupLocation{group: g, files: &chain{c, op}})
	}
	return locations, nil
}

// group reads a key group.
func (c *chain) group(ctx context.Context, g int) (*snapshot.RawGroup, error) {
	to := sectionCollector{keyBytes: c.op.KeyFormat.Size}
	if err := c.files.Load(ctx, g, c.op, &to); err != nil {
		return nil, err
	}
	raw := snapshot.NewRawGroup(g, c.op.ID, *c.op.KeyFormat)
	// The sections are in the order of their first keys, which would differ between key groups.
	for _, st := range c.op.States {
		for _, s := range to.sections {
			if s.state.Name != st.Name {
				continue
			}
			if err := raw.Section(*s.state, s.count, s.data); err != nil {
				return nil, err
			}
		}
	}
	return raw, nil
}

// sectionCollector is a snapshot.Loader that turns the values of one key group into sections.
type sectionCollector struct {
	keyBytes int
	sections []collectedSection
}

type collectedSection struct {
	state *snapshot.State
	count int
	data  []byte
}

// BufferBytes sets no limit, because the result holds the whole key group anyway.
func (*sectionCollector) BufferBytes() int                 { return math.MaxInt32 }
func (*sectionCollector) TakesPieces(string) bool          { return false }
func (*sectionCollector) BeginGroup(int, int, int64) error { return nil }
func (*sectionCollector) EndGroup() error                  { return nil }
func (*sectionCollector) NoteBase(int, int, int64)         {}

func (c *sectionCollector) RestoreSection(_ int, st snapshot.State, count int, data []byte) error {
	c.sections = append(c.sections, collectedSection{&st, count, data})
	return nil
}

func (c *sectionCollector) RestoreValue(st *snapshot.State, key, value []byte) error {
	i := slices.IndexFunc(c.sections, func(s collectedSection) bool { return s.state == st })
	if i < 0 {
		i = len(c.sections)
		c.sections = append(c.sections, collectedSection{state: st})
	}
	s := &c.sections[i]
	s.count++
	s.data = snapshot.AppendItem(s.data, c.keyBytes, key)
	s.data = snapshot.AppendItem(s.data, st.Format.Size, value)
	return nil
}
