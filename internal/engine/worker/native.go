package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file restores keyed state that a snapshot holds as files of the lsm backend. If the job
// declares its states as before, the files are opened as they are. Otherwise, and for the heap
// backend, they are converted to the canonical format.

// reusableDatabases returns the stored databases that overlap the store's key groups. It returns
// none unless all of them are in the native format with the store's layout.
func (r *Restored) reusableDatabases(operator string, o *heap.Options) ([]*lsm.Stored, error) {
	if r == nil || r.ops[operator] == nil {
		return nil, nil
	}
	op, layout := r.ops[operator], heap.Layout(o.Fields)
	var stored []*lsm.Stored
	for i := range op.Subtasks {
		s := &op.Subtasks[i]
		groups := groupsOf(op, s)
		if groups.Intersect(o.Range).Len() == 0 {
			continue
		}
		if s.Native == nil || !slices.Equal(s.Native.States, layout) {
			return nil, nil
		}
		n, err := r.database(s, groups)
		if err != nil {
			return nil, fmt.Errorf("operator %q: %w", operator, err)
		}
		stored = append(stored, n)
	}
	return stored, nil
}

// CheckNativeFormat returns an error if a restored operator has LSM files in a newer format. It reads no files.
func (r *Restored) CheckNativeFormat(operator string) error {
	for _, s := range r.ops[operator].Subtasks {
		if s.Native == nil {
			continue
		}
		if _, err := r.database(&s, keygroup.Range{}); errors.Is(err, snapshot.ErrNewer) {
			return fmt.Errorf("operator %q: %w", operator, err)
		}
	}
	return nil
}

// groupsOf returns the key groups that a stored subtask owned.
func groupsOf(op *snapshot.Operator, s *snapshot.Subtask) keygroup.Range {
	return keygroup.RangeOf(s.Index, op.Parallelism, op.MaxParallelism)
}

func (r *Restored) database(s *snapshot.Subtask, groups keygroup.Range) (*lsm.Stored, error) {
	return lsm.NewStored(r.Blobs, r.Dir, s.Native, r.files, groups)
}

// readNative is readKeyed for the database of a subtask.
func (r *Restored) readNative(ctx context.Context, op *snapshot.Operator, s *snapshot.Subtask, groups keygroup.Range, to snapshot.Loader) (err error) {
	there := groupsOf(op, s)
	mine := groups.Intersect(there)
	if mine.Len() == 0 {
		return nil
	}
	stored, err := r.database(s, there)
	if err != nil {
		return err
	}
	v, err := lsm.OpenSnapshot(ctx, stored)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.Close()) }() // The loader may panic.
	return v.Load(mine, op, s.Native.States, to)
}
