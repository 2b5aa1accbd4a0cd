package tables

import (
	"encoding/binary"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/tableinputs"
	"github.com/weirstream/weir/state"
)

// rowCount keeps stage.Metrics.TableRows. Snapshots store it, because counting would read all state.
//
// The count includes the pairs that a join has set aside, and the groups for which an aggregator has no result. If a
// restore changes the kind of a join but not its version, the count is that of the new query at once, although the
// table's rows change only when their inputs do.
type rowCount struct {
	// of returns the numbers of the current key. The logic sets it, or leaves it nil to count nothing.
	of func() (rows, unmatched int64)
	// withUnmatched is true for a left join. Both numbers are stored, because a restore may change the kind of
	// a join.
	withUnmatched bool
	// outer is true for an outer join, whose unmatched rows are those of both inputs.
	outer           bool
	rows, unmatched int64
	stored          state.UnionList[[]byte]
}

// oneIf returns the numbers of a key that has at most one row.
func oneIf(present bool) (rows, unmatched int64) {
	if present {
		return 1, 0
	}
	return 0, 0
}

func (c *rowCount) declare(k *keyed) {
	if c.of == nil {
		return
	}
	c.stored = state.UnionListIn[[]byte](k.Registry, tableinputs.CountName, state.Codec(codec.Bytes()))
	if k.Context == nil {
		k.node.CountsRows = true
	}
}

// subtract and add enclose each change of the current key.
func (c *rowCount) subtract() {
	if c.of != nil {
		rows, unmatched := c.of()
		c.rows, c.unmatched = c.rows-rows, c.unmatched-unmatched
	}
}

func (c *rowCount) add() {
	if c.of != nil {
		rows, unmatched := c.of()
		c.rows, c.unmatched = c.rows+rows, c.unmatched+unmatched
	}
}

func (c *rowCount) publish(m *stage.Metrics) {
	if c.withUnmatched {
		m.TableRows.Store(c.rows + c.unmatched)
	} else {
		m.TableRows.Store(c.rows)
	}
}

// encode returns an element of the stored list. That of an outer join has a further byte, so that a join of
// another kind does not accept it.
func (c *rowCount) encode() []byte {
	b := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(c.rows)), uint64(c.unmatched))
	if c.outer {
		b = append(b, 0)
	}
	return b
}

func (c *rowCount) save() {
	if c.of != nil {
		c.stored.Update([][]byte{c.encode()})
	}
}

// restore gives the first subtask the stored numbers of all subtasks. If there are none, it counts.
func (c *rowCount) restore(k *keyed) error {
	defer c.publish(k.Context.Metrics)
	if c.of == nil || k.Context.Restore == nil || len(k.Context.Restore.States) == 0 {
		return nil
	}
	items := restoredItems(k.Context, tableinputs.CountName)
	if len(items) == 0 || slices.ContainsFunc(items, func(b []byte) bool { return len(b) != len(c.encode()) }) {
		if k.Context.Tier != nil {
			k.Context.Logger.Info("the snapshot lacks the number of rows, so the operator reads its state once to count them")
		}
		return k.EachKey(func(erased.Ref) error { c.add(); return nil })
	}
	if k.Context.Subtask == 0 {
		for _, b := range items {
			c.rows, c.unmatched = c.rows+int64(binary.LittleEndian.Uint64(b)), c.unmatched+int64(binary.LittleEndian.Uint64(b[8:]))
		}
	}
	return nil
}

// restoredItems returns the encoded elements of an operator list. Registry.RestoreLists would also replace the
// list of inputs.
func restoredItems(c *stage.Context, name string) (items [][]byte) {
	if c.Restore == nil {
		return nil
	}
	if i := slices.IndexFunc(c.Restore.Lists, func(l snapshot.ListState) bool { return l.Name == name }); i >= 0 {
		return c.Restore.Lists[i].Items
	}
	return nil
}
