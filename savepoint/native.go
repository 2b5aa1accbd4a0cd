package savepoint

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// UnreadableError reports that the keyed state of an operator is stored in a backend format that
// this version cannot read. Form names that format. A program that is built with the tag weir_nolsm
// reads no backend format.
type UnreadableError struct{ Operator, Form string }

// Error names the operator, the format and the remedy.
func (e *UnreadableError) Error() string {
	if err := ondisk.CheckFiles(); err != nil {
		return fmt.Sprintf("operator %q: %v", e.Operator, err)
	}
	return fmt.Sprintf("operator %q: its keyed state is stored in the backend format %s, which this version cannot read: take a canonical savepoint of the job (weir savepoint), and use that", e.Operator, e.Form)
}

// checkReadable returns an *UnreadableError if this version cannot read the operator's keyed state.
func checkReadable(op *snapshot.Operator) error {
	for _, sub := range op.Subtasks {
		if sub.Native != nil && !ondisk.SupportsFormat(sub.Native.Format) {
			return &UnreadableError{op.ID, sub.Native.Format}
		}
	}
	return nil
}

// database is the keyed state of a subtask in files of the lsm backend.
type database struct {
	stored *ondisk.Stored
	op     *snapshot.Operator
	states []snapshot.State
}

// storedDatabase locates the files of a subtask whose state is a database.
func (s *Snapshot) storedDatabase(op *snapshot.Operator, sub *snapshot.Subtask) (*ondisk.Stored, error) {
	if op.KeyFormat == nil || keygroup.Check(max(op.Parallelism, 1), op.MaxParallelism) != nil {
		return nil, malformed("operator %q has keyed state but no valid key format and max parallelism", op.ID)
	}
	files := make(map[string]snapshot.File, len(s.meta.Files))
	for _, f := range s.meta.Files {
		files[f.Name] = f
	}
	groups := keygroup.RangeOf(sub.Index, op.Parallelism, op.MaxParallelism)
	stored, err := ondisk.NewStored(s.blobs, s.dir, sub.Native, files, groups)
	if err != nil {
		return nil, fmt.Errorf("operator %q, subtask %d: %w", op.ID, sub.Index, err)
	}
	return stored, nil
}

// databaseLocations returns the key groups of a subtask whose state is a database.
func (s *Snapshot) databaseLocations(op *snapshot.Operator, sub *snapshot.Subtask) ([]groupLocation, error) {
	stored, err := s.storedDatabase(op, sub)
	if err != nil {
		return nil, err
	}
	db := &database{stored, op, sub.Native.States}
	var locations []groupLocation
	for g := stored.Groups.First; g <= stored.Groups.Last; g++ {
		locations = append(locations, groupLocation{group: g, files: db})
	}
	return locations, nil
}

// group reads a key group and converts it to the canonical format. The database is open only during
// the call.
func (d *database) group(ctx context.Context, g int) (*snapshot.RawGroup, error) {
	v, err := ondisk.OpenSnapshot(ctx, d.stored)
	if err != nil {
		return nil, err
	}
	raw := snapshot.NewRawGroup(g, d.op.ID, *d.op.KeyFormat)
	err = v.Sections(keygroup.Range{First: g, Last: g}, *d.op.KeyFormat, d.states, func(_ int, st snapshot.State, count int, data []byte) error {
		return raw.Section(st, count, data)
	})
	return raw, errors.Join(err, v.Close())
}
