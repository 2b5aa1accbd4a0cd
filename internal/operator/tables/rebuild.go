package tables

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
)

// An operator that is computed again needs its old state only to delete its old results. With stage.TablePlan.Rebuilds
// it starts empty instead, and so do all operators after it, up to the outputs: To, Serve and Changes.
//
// An output restores its rows and marks them. A row that arrives removes the mark, and once all rows are repeated, the
// output deletes those that still have it. Until then a deletion only sets the mark, because a join that has yet to
// receive a partner deletes results that it will emit again.

// withoutState returns the restore of an operator that starts empty.
func withoutState(r stage.Restore) *stage.Restore {
	r.States, r.Lists = nil, nil
	return &r
}

// markRestoredRows begins the pruning of an output.
func (k *keyed) markRestoredRows() error {
	k.pruning = k.Context.Table.Prunes
	if !k.pruning {
		return nil
	}
	return k.EachKey(func(erased.Ref) error {
		*entry.Bits(k.Cursor.P) |= entry.Mark
		return nil
	})
}

func (k *keyed) applyWhilePruning(c change, hash uint32) error {
	bits := entry.Bits(k.Cursor.P)
	if c.value.IsNil() && *bits&entry.Present != 0 {
		*bits |= entry.Mark
		return nil
	}
	*bits &^= entry.Mark
	return k.apply(c, hash)
}

// prune deletes the rows that are marked.
func (k *keyed) prune() error {
	if !k.pruning {
		return nil
	}
	k.pruning = false
	err := k.EachKey(k.counted(func(key erased.Ref) error {
		bits := entry.Bits(k.Cursor.P)
		if *bits&entry.Mark == 0 {
			return nil
		}
		*bits &^= entry.Mark
		return k.apply(change{key: key}, *entry.Hash(k.Cursor.P))
	}))
	if err != nil {
		return k.Fail(err)
	}
	return k.Main.Err()
}
