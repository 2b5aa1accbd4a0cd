package savepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// SetMaxParallelism changes the number of key groups of all keyed operators to n, so that the job can run with up to n
// subtasks. It returns an error unless n is between 1 and 32768. The job must configure the same max parallelism, or
// none. In a program that is built with the tag weir_nolsm, it always returns an error.
//
// Write then moves the state and the timers of each key to the key's new group, without needing their types. It sorts
// one operator at a time in the directory os.TempDir, which needs room for twice that operator's uncompressed state.
// Its memory does not grow with the keyed state. Before it writes anything, Write refuses an operator that:
//
//   - has a state.KeyedRaw, whose bytes belong to a key group and not to keys; DropState can remove it;
//   - has more than n subtasks in the snapshot;
//   - is also changed by Edit, or was added by Bootstrap before this call.
func (w *Writer) SetMaxParallelism(n int) error {
	if err := keygroup.Check(1, n); err != nil {
		return err
	}
	if err := ondisk.Check("run weir regroup from a build without it"); err != nil {
		return fmt.Errorf("changing the max parallelism sorts the state through lsm, but %w", err)
	}
	w.max, w.regroups = n, true
	return nil
}

// movesKeys reports whether the keys of an operator get other key groups.
func (w *Writer) movesKeys(p *plannedOperator) bool {
	return w.regroups && p.op.MaxParallelism != w.max && (len(p.op.States) > 0 || p.write != nil)
}

// checkRegrouping returns the reasons of all operators whose key groups cannot change.
func (w *Writer) checkRegrouping() error {
	var errs []error
	for _, p := range w.ops {
		if !w.movesKeys(p) {
			continue
		}
		if err := w.checkMovable(p); err != nil {
			errs = append(errs, fmt.Errorf("operator %q cannot get the max parallelism %d: %w", p.op.ID, w.max, err))
		}
	}
	return errors.Join(errs...)
}

func (w *Writer) checkMovable(p *plannedOperator) error {
	op := &p.op
	switch {
	case p.stored == "":
		return errors.New("it was added with another; call SetMaxParallelism before Bootstrap")
	case p.write != nil:
		return errors.New("it is also edited; write the edit first, and change the max parallelism of the result")
	case w.meta.KeyHash != keygroup.HashName:
		return fmt.Errorf("its keys are hashed with %q, which this version does not support", w.meta.KeyHash)
	case op.KeyFormat == nil || keygroup.Check(op.Parallelism, op.MaxParallelism) != nil:
		return malformed("it has keyed state but no valid key format and max parallelism")
	case len(op.Subtasks) != op.Parallelism:
		return malformed("it has %d of %d subtasks", len(op.Subtasks), op.Parallelism)
	case op.Parallelism > w.max:
		return fmt.Errorf("it was stored with %d subtasks; choose at least that, or take a savepoint at a lower parallelism",
			op.Parallelism)
	}
	for _, st := range op.States {
		if st.Kind == snapshot.RawKind {
			return fmt.Errorf("%q is keyed raw state, whose bytes belong to a key group and cannot be divided by key; "+
				"let the job move its content to other keyed state, and remove it with savepoint.Writer.DropState", st.Name)
		}
	}
	return checkReadable(op)
}

// regroup reads the keyed state of an operator, and calls use with a writer of its new key groups.
func (w *Writer) regroup(ctx context.Context, p *plannedOperator, use func(keyedWriter) error) error {
	stored := p.op // Unlike the operator in the source, it lacks the dropped states.
	stored.ID = p.stored
	return withSorter(ctx, &stored, w.max, func(sorter *groupSorter) error {
		for i := range stored.Subtasks {
			if err := w.from.loadKeyed(ctx, &stored, &stored.Subtasks[i], sorter); err != nil {
				return err
			}
		}
		p.op.RegroupedFrom = cmp.Or(stored.RegroupedFrom, stored.MaxParallelism)
		p.op.MaxParallelism = w.max
		return use(func(_ context.Context, p *plannedOperator, sub *snapshot.Subtask, fw *snapshot.FileWriter) error {
			return sorter.write(fw, p.op.ID, keygroup.RangeOf(sub.Index, p.op.Parallelism, w.max))
		})
	})
}

// loadKeyed passes the keyed state of a subtask to a loader, as a restore does.
func (s *Snapshot) loadKeyed(ctx context.Context, op *snapshot.Operator, sub *snapshot.Subtask,
	to snapshot.Loader,
) error {
	groups := keygroup.RangeOf(sub.Index, op.Parallelism, op.MaxParallelism)
	if sub.Native == nil {
		c, err := s.openChain(ctx, op, sub)
		if err != nil {
			return err
		}
		return c.LoadRange(ctx, groups, op, to)
	}
	stored, err := s.storedDatabase(op, sub)
	if err != nil {
		return err
	}
	v, err := ondisk.OpenSnapshot(ctx, stored)
	if err != nil {
		return err
	}
	err = v.Load(groups, op, sub.Native.States, to)
	return errors.Join(err, v.Close())
}
