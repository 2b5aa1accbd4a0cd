package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file restores keyed state that a snapshot holds as files of the lsm backend. If the job
// still declares the stored states, the files are opened as they are. Otherwise, and for the heap
// backend, they are converted to the canonical format.

// reusableDatabases returns the stored databases that overlap the store's key groups. It returns none unless all
// state of those key groups is in databases whose rows the store can use.
//
// It sets o.Layout even for a subtask without a database. All subtasks of an operator thus have the same layout, and a
// later rescaling can merge their rows.
func (r *Restored) reusableDatabases(operator string, o *heap.Options) ([]*ondisk.Stored, error) {
	op := r.Operator(operator)
	if op == nil || len(op.States) == 0 {
		return nil, nil
	}
	o.Layout = commonLayout(op, o.Fields)
	if o.Layout == nil {
		return nil, nil
	}
	var stored []*ondisk.Stored
	for i := range op.Subtasks {
		s := &op.Subtasks[i]
		groups := groupsOf(op, s)
		if groups.Intersect(o.Range).Len() == 0 {
			continue
		}
		if s.Native == nil {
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

// commonLayout returns the layout for fields in which the rows of all databases of op are valid. It returns nil if
// there is no such layout, or no database.
func commonLayout(op *snapshot.Operator, fields []*entry.Field) []snapshot.State {
	var stored []snapshot.State
	spilled := false
	for _, s := range op.Subtasks {
		if s.Native == nil {
			continue
		}
		if stored != nil && !slices.Equal(s.Native.States, stored) {
			return nil
		}
		stored = s.Native.States
		spilled = spilled || ondisk.AllowsSpills(s.Native.Format)
	}
	if stored == nil {
		return nil
	}
	return heap.ExtendLayout(stored, spilled, fields)
}

// CheckNativeFormat returns an error if a restored operator has LSM files in a newer format, or in a program
// without that backend. It reads no files.
func (r *Restored) CheckNativeFormat(operator string) error {
	op := r.ops[operator]
	if !ondisk.Linked && op.LSM && len(op.States) > 0 {
		r.NoteProvisional() // The backend writes its own files only once the state exceeds its budget.
	}
	for _, s := range op.Subtasks {
		if s.Native == nil {
			continue
		}
		_, err := r.database(&s, keygroup.Range{})
		if errors.Is(err, snapshot.ErrNewer) || errors.Is(err, ondisk.ErrOmitted) {
			return fmt.Errorf("operator %q: %w", operator, err)
		}
	}
	return nil
}

// groupsOf returns the key groups that a stored subtask owned.
func groupsOf(op *snapshot.Operator, s *snapshot.Subtask) keygroup.Range {
	return keygroup.RangeOf(s.Index, op.Parallelism, op.MaxParallelism)
}

func (r *Restored) database(s *snapshot.Subtask, groups keygroup.Range) (*ondisk.Stored, error) {
	return ondisk.NewStored(r.Blobs, r.Dir, s.Native, r.files, groups)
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
	v, err := ondisk.OpenSnapshot(ctx, stored)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.Close()) }() // The loader may panic.
	return v.Load(mine, op, s.Native.States, to)
}
