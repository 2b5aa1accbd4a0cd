package tables

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/entry"
)

// Serve adds the operator of table.Serve, which heads its stage. It returns nil after a mistake in the job.
func Serve(c *declare.Call, t *Table) *liveread.Target {
	c.Load, c.Served = graph.LoadAwaited, true
	addCopy(c, t, t.records(), func(k *keyed, rows *storedRows) {
		o := &serveOp{k: k, rows: rows}
		k.In[0].Receive, k.open = k.changes(t.Type, o.apply), o.open
	})
	if c.Factory.Reads != nil {
		c.Factory.Reads.Serve()
	}
	return c.Factory.Reads
}

// serveOp keeps each row in keyed state for checkpoints, and in the sorted rows from which views read.
type serveOp struct {
	k       *keyed
	rows    *storedRows
	field   *entry.Field
	sorted  *liveread.Writer
	encoded []byte
	// shares is true if both refer to the same block for a row that has one. The sorted rows then free the blocks.
	shares bool
}

// open fills the sorted rows from the restored state.
func (o *serveOp) open() error {
	o.field, o.sorted = o.k.Field(RowsState), o.k.Context.SortedRows()
	err := o.sorted.Open(o.field)
	o.shares = err == nil && o.k.Context.Tier == nil && o.sorted.Share(o.k.Cursor.Arena, o.rows.BlockEncoder())
	switch {
	case err != nil || o.k.Context.Restore == nil:
	case o.shares:
		err = o.k.EachEntry(o.field, o.sort)
	default:
		err = o.k.EachStored(o.field, func(key erased.Ref, _ uint32, row []byte) error { return o.sorted.Set(key, row) })
	}
	if err != nil {
		return o.k.Fail(err)
	}
	return nil
}

// maxEncoded is the largest buffer that is kept for the next row.
const maxEncoded = 1 << 20

func (o *serveOp) apply(in change, _ uint32) error {
	had := o.rows.Has()
	if o.shares {
		o.rows.Disown()
	}
	if err := o.rows.set(in.value); err != nil || in.value.IsNil() && !had {
		return err
	}
	if in.value.IsNil() {
		return o.sorted.Delete(in.key)
	}
	return o.sort(in.key, o.k.Cursor.P)
}

// sort puts the row of an entry into the sorted rows.
func (o *serveOp) sort(key erased.Ref, p entry.Ptr) error {
	if o.shares && o.field.Span != nil {
		if block := o.field.Span(p, false); block.Len > 0 {
			return o.sorted.SetBlock(key, block)
		}
	}
	value, err := o.field.Append(o.encoded[:0], p, o.k.Cursor.Arena.View())
	if err != nil {
		return err
	}
	if cap(value) <= maxEncoded {
		o.encoded = value
	}
	return o.sorted.Set(key, value)
}
