package worker

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// keyedRestore restores the keyed state of one operator in one subtask. The operator's
// Open calls its two steps in order, on the task's goroutine:
//
//  1. openTier (stage.Context.Tier), only with the lsm backend. If the snapshot holds
//     lsm files with the operator's layout and more than a little state, they become the tier, and the restore is done.
//  2. read (stage.Restore.Keyed), which delivers the state in all other cases.
type keyedRestore struct {
	ctx      context.Context
	from     *Restored
	operator string
	subtask  int
	progress restoreProgress
	// disk is nil with the heap backend.
	disk ondisk.Disk
	// limit applies without a disk, which has its own.
	limit  restoreLimit
	reader *restoreReader
}

// openTier opens the LSM tier and completes the options of the store above it.
func (k *keyedRestore) openTier(o *heap.Options) error {
	stored, err := k.from.reusableDatabases(k.operator, o)
	if err != nil {
		return explainCorrupt(err)
	}
	ctx := k.readingContext(o.Range)
	return explainCorrupt(k.disk.AddTier(ctx, fmt.Sprintf("%s-%d", k.operator, k.subtask), stored, o))
}

// read passes the stored state of groups to a loader.
func (k *keyedRestore) read(groups keygroup.Range, to snapshot.Loader) error {
	read := func() error {
		return k.from.readKeyed(k.readingContext(groups), k.from.Operator(k.operator), groups, to)
	}
	if k.disk == nil {
		return explainCorrupt(k.limit.do(k.ctx, k.from.filesWith(k.operator, groups), read))
	}
	return explainCorrupt(k.disk.Stream(k.ctx, read))
}

// readKeyed passes the state of an operator in groups to a loader. It skips dropped states.
func (r *Restored) readKeyed(ctx context.Context, op *snapshot.Operator, groups keygroup.Range, to snapshot.Loader) error {
	for i := range op.Subtasks {
		s := &op.Subtasks[i]
		if !mayHold(op, s, groups) {
			continue
		}
		if s.Native != nil {
			if err := r.readNative(ctx, op, s, groups, to); err != nil {
				return err
			}
		}
		if s.File == "" {
			continue
		}
		f, err := r.openChain(ctx, s, groups)
		if err != nil {
			return err
		}
		if err := f.LoadRange(ctx, groups, op, to); err != nil {
			return err
		}
	}
	return nil
}

// filesWith returns the files that can hold the state of an operator in groups.
func (r *Restored) filesWith(operator string, groups keygroup.Range) (files []snapshot.File) {
	op := r.Operator(operator)
	if op == nil {
		return nil
	}
	for i := range op.Subtasks {
		if s := &op.Subtasks[i]; mayHold(op, s, groups) {
			for _, name := range s.DataFiles() {
				files = append(files, r.files[name])
			}
		}
	}
	return files
}

// mayHold reports whether the files of a stored subtask can hold any of groups. A subtask stores only
// its own key groups. Opening the other files would take a number of requests that is quadratic in
// the parallelism.
func mayHold(op *snapshot.Operator, s *snapshot.Subtask, groups keygroup.Range) bool {
	known := keygroup.Check(op.Parallelism, op.MaxParallelism) == nil && s.Index >= 0 && s.Index < op.Parallelism
	return !known || groupsOf(op, s).Intersect(groups).Len() > 0
}

// openChain opens the data files of a subtask.
func (r *Restored) openChain(ctx context.Context, s *snapshot.Subtask, groups keygroup.Range) (*snapshot.Chain, error) {
	var files []snapshot.File
	for _, name := range s.DataFiles() {
		files = append(files, r.files[name])
	}
	return snapshot.OpenChain(ctx, r.Blobs, r.Dir, files, groups)
}

// explainCorrupt adds the remedy to an error that reports corrupt keyed state, and makes it fatal, because a restart
// cannot help. It returns other errors and nil unchanged.
func explainCorrupt(err error) error {
	if snapshot.IsCorrupt(err) {
		return recovery.AsFatal(recovery.WithAdvice(err, "restore an earlier snapshot with -s PATH --rewind, or start from scratch with --fresh"))
	}
	return err
}
