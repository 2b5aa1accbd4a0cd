package tables

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Transform adds the operator of table.Map, or that of table.Filter if result is nil. It has no state. f returns the
// new row, or nil for no row. It may write the row to *spare. A row that is set aside is deleted, so that its old
// result does not stay.
func Transform(c *declare.Call, in *Table, result *Type, f func(key, value, spare erased.Ref) erased.Ref) *Table {
	var mapped *Table
	if result == nil {
		result = in.Type
	} else {
		mapped = in.keySource()
	}
	if c.Parallelism != 0 {
		c.Job.Failf(c.Site, "Parallelism does not apply to a %s, which keeps the changes of a key in order by running with its input", c.Kind)
	}
	c.Parallelism, c.Rows = in.parallelism, graph.DerivedRows
	c.Body = operator.Stateless{Out: result.records(), NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		out := newOutput(o.Main, result, nil)
		return func(rows *stage.Rows) error {
			o.CountIn(rows.Len())
			o.EnterUserCode()
			for i := range rows.Len() {
				out.partial = in.isPartial(rows.Val(i))
				if out.partial && o.Context.Table.Keeps {
					continue
				}
				row := in.read(rows.Val(i))
				o.Context.Current.Index = i
				if value := row.value; !value.IsNil() {
					row.value = erased.Ref{}
					if err := o.Context.Try(func() error { row.value = f(row.key, value, out.value); return nil }); err != nil {
						return o.Fail(err)
					}
				}
				out.emit(row)
			}
			o.LeaveUserCode()
			return o.Main.Err()
		}
	}}
	return &Table{Type: result, rows: c.Add(), parallelism: in.parallelism, origin: in.origin, scattered: in.scattered, mapped: mapped}
}
