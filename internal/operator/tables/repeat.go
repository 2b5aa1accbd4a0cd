package tables

import (
	"cmp"
	"context"
	"errors"

	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// After a restore, tables repeat their rows for each operator that is new or has another revision; see
// stage.Restore.RepeatRows. Every operator remembers what a key has contributed, so the repeated rows replace
// the old results. Where it can, it starts empty instead; see rebuild.go.
//
// An operator that stores source rows repeats them at once. The stored inputs of any other operator may be
// outdated, and a new function may fail on a row that a new Filter is about to delete. Such an operator therefore
// defers its results: it stores the changes of its inputs and passes on deletions, but calls no function with a
// stored row. It emits all its rows when the end of the load, a barrier or the end of the input arrives, whichever
// is first. Its inputs have done the same before they sent that element, so its stored rows are current by then.
//
// The first snapshot thus follows the whole computation, and a failure before that snapshot repeats all of it.
//
// Stored rows that are not whole would give other results, so stage.TablePlan has two exceptions:
//
//   - The source reloads the rows, and their operator emits each as it arrives. Barriers pass meanwhile, so the
//     operators after it defer until the end of the load, and snapshots list them as pending.
//   - The operators keep their results. If a new consumer or a new version needs the rows anyway, they are
//     repeated as partial rows, which the keeping operators ignore. Such an operator does not defer, because its
//     other consumers need its real changes.

// VersionOption is the name of table.Version.
const VersionOption = "table.Version"

// TakeVersion applies table.Version.
func TakeVersion(c *declare.Call) {
	if v, ok := c.Take(VersionOption); ok {
		c.Version = new(v.(int))
		c.Describe("version", v)
	}
}

func setRevision(c *declare.Call) {
	executable := func() string {
		if c.Job.Executable != "" {
			return c.Job.Executable
		}
		return buildinfo.Executable()
	}
	c.SetRevision(executable, cmp.Or(c.Job.Flags, buildinfo.CommandLine()))
}

// FinishLoad implements stage.LoadAware.
func (k *keyed) FinishLoad() error {
	if err := k.repeatRows(); err != nil {
		return err
	}
	return k.Main.Flush()
}

// repeatedBatch is the number of repeated rows from which an operator passes them on. All subtasks repeat their rows at
// about the same time, so full batches would take more memory than the running job does.
const repeatedBatch = 32

// repeatUnlessReloading is repeatRows at a point that follows the repeated rows, but need not follow a reload.
func (k *keyed) repeatUnlessReloading() error {
	if k.deferring && k.Context.Table.AwaitsReload && !k.Context.Loaded() {
		return nil
	}
	return k.repeatRows()
}

// ignoresRepeats reports whether a change that equals the stored row must not lead to a new result.
func (k *keyed) ignoresRepeats() bool { return k.Context.Table.Keeps && k.Context.Table.Repeating }

// repeatRows emits all rows if that is still due. The inputs must have repeated theirs.
func (k *keyed) repeatRows() error {
	if !k.owesRows {
		return nil
	}
	if k.repeatRow == nil || k.Context.Table.Reloads && !k.lacksReload {
		k.owesRows, k.deferring = false, false
		return k.prune()
	}
	if err := runHook(k.flush); err != nil {
		return err
	}
	k.out.partial = !k.deferring
	k.owesRows, k.deferring = false, false
	err := k.EachKeyShuffled(func(key erased.Ref) error {
		if k.Main.Len() >= repeatedBatch {
			_ = k.Main.Flush() // The emitter keeps the error.
		}
		if k.Main.Err() != nil || k.Context.Context.Err() != nil {
			return errInterrupted
		}
		return k.repeatRow(key)
	})
	k.out.partial = false
	switch {
	case err == nil || k.Main.Err() != nil:
		return k.Main.Err()
	case k.Context.Context.Err() != nil:
		return context.Cause(k.Context.Context)
	}
	return k.Fail(err)
}

// errInterrupted ends the visit of repeatRows, which returns the cause instead.
var errInterrupted = errors.New("interrupted")
