package tables

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/liveread"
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

// serveOp keeps each row twice: in keyed state for checkpoints, and in the sorted rows from which views read.
type serveOp struct {
	k       *keyed
	rows    *storedRows
	field   *entry.Field
	sorted  *liveread.Writer
	encoded []byte
}

// open fills the sorted rows from the restored state.
func (o *serveOp) open() error {
	o.field, o.sorted = o.k.Field(RowsState), o.k.Context.SortedRows()
	err := o.sorted.Open(o.field)
	if err == nil && o.k.Context.Restore != nil {
		err = o.k.EachStored(o.field, o.sorted.Set)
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
	if err := o.rows.set(in.value); err != nil || in.value.IsNil() && !had {
		return err
	}
	if in.value.IsNil() {
		return o.sorted.Delete(in.key)
	}
	value, err := o.k.AppendStored(o.encoded[:0], o.field)
	if err != nil {
		return err
	}
	if cap(value) <= maxEncoded {
		o.encoded = value
	}
	return o.sorted.Set(in.key, value)
}
