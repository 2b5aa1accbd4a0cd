package tables

import (
	"cmp"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// This file handles the records that apply to all source rows: truncations, and the ends of reloads.

// broadcast sends the records for which isForAll holds to all subtasks of c.
func broadcast(c *declare.Call, isForAll func(record erased.Ref) bool) {
	for i := range c.Inputs {
		c.Inputs[i].Body = stage.BroadcastHashEdge{HashEdge: c.In[0].Edge, ToAll: isForAll}
	}
}

// divider passes the records that were broadcast to all, and the others to keys.
type divider struct {
	k        *keyed
	isForAll func(record erased.Ref) bool
	all      func(record erased.Ref) error
	keys     func(*stage.Rows) error
}

// receive divides a batch at the records that apply to all rows, because their keys may belong to another subtask.
func (d divider) receive(rows *stage.Rows) error {
	from := 0
	for i := range rows.Len() {
		if !d.isForAll(rows.Val(i)) {
			continue
		}
		if err := d.applyPart(rows, from, i); err != nil {
			return err
		}
		if err := d.all(rows.Val(i)); err != nil {
			return err
		}
		from = i + 1
	}
	if from == 0 {
		return d.keys(rows)
	}
	return d.applyPart(rows, from, rows.Len())
}

// applyPart applies the records in [from, to) as a batch of their own.
func (d divider) applyPart(rows *stage.Rows, from, to int) error {
	if from == to {
		return nil
	}
	part := &stage.Rows{}
	for i := from; i < to; i++ {
		part.AddKeyed(rows, i)
	}
	d.k.Context.Current.Batch = part // A failure names its record by the index in this batch.
	return d.keys(part)
}

// deleteAll deletes each row unless it stays. forget clears the other state of its key.
func (o *latestOp) deleteAll(forget func() error, stays func() (bool, error)) error {
	err := o.k.EachKey(o.k.counted(func(key erased.Ref) error {
		if stays, err := stays(); stays || err != nil {
			return err
		}
		if o.rows.Has() {
			o.k.out.emit(change{key: key})
		}
		return cmp.Or(forget(), o.rows.set(erased.Ref{}))
	}))
	if err != nil {
		return o.k.Fail(err)
	}
	return o.k.Main.Err()
}
