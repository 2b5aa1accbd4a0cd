package tables

import (
	"context"
	"errors"
	"unsafe"

	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/operator/declare"
)

// After a restore, tables repeat their rows for each operator that is new or has another revision; see
// stage.Restore.RepeatRows. Every operator remembers what a key has contributed, so the repeated rows replace
// the old results.
//
// An operator that stores source rows repeats them at once. The stored inputs of any other operator may be
// outdated, and a new function may fail on a row that a new Filter is about to delete. Such an operator therefore
// defers its results: it stores the changes of its inputs and passes on deletions, but calls no function with a
// stored row. It emits all its rows when the end of the load, a barrier or the end of the input arrives, whichever
// is first. Its inputs have done the same before they sent that element, so its stored rows are current by then.
//
// The first snapshot thus follows the whole computation, and a failure before that snapshot repeats all of it.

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
	c.SetRevision(func() string {
		if c.Job.Executable != "" {
			return c.Job.Executable
		}
		return buildinfo.Executable()
	})
}

// FinishLoad implements stage.LoadAware.
func (k *keyed) FinishLoad() error { return k.repeatRows() }

// repeatRows emits all rows if that is still due. The inputs must have repeated theirs.
func (k *keyed) repeatRows() error {
	if !k.deferring {
		return nil
	}
	if k.repeatRow == nil {
		k.deferring = false
		return nil
	}
	if err := runHook(k.flush); err != nil {
		return err
	}
	k.deferring = false
	err := k.EachKey(func(key unsafe.Pointer) error {
		if k.Main.Err() != nil || k.Context.Context.Err() != nil {
			return errInterrupted
		}
		return k.repeatRow(key)
	})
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
