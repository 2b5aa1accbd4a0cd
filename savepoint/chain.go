package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io"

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
	r, err := c.files.ReadOperator(ctx, g, c.op.ID)
	if err != nil {
		return nil, err
	}
	raw := snapshot.NewRawGroup(g, c.op.ID, *c.op.KeyFormat)
	for {
		h, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			return raw, nil
		}
		if err == nil {
			err = raw.Section(h.State, h.Count, data)
		}
		if err != nil {
			return nil, err
		}
	}
}
