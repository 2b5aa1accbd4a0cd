package table

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/stream"
)

// Map returns the table with the row f(key, row) for each row of t. It stores nothing, and has the
// parallelism of t. Use it to drop the fields that later operators need not store.
func Map[K comparable, A, B any](t Table[K, A], f func(K, A) B, opts ...stream.Option) Table[K, B] {
	return transform(t, "table-map", f != nil, opts, func(k K, a A) (B, bool) { return f(k, a), true })
}

// Filter returns the table of the rows for which keep returns true. A row that stops passing is
// deleted. Filter stores nothing, and has the parallelism of t.
func Filter[K comparable, V any](t Table[K, V], keep func(K, V) bool, opts ...stream.Option) Table[K, V] {
	return transform(t, "table-filter", keep != nil, opts, func(k K, v V) (V, bool) { return v, keep(k, v) })
}

// transform adds a stateless operator. f returns the new row, and false if there is none. A row that is set
// aside is deleted, so that its old result does not stay.
//
//go:noinline
func transform[K comparable, A, B any](t Table[K, A], kind string, given bool, opts []stream.Option, f func(K, A) (B, bool)) Table[K, B] {
	c := begin("", kind, opts, declare.Input{Stream: orZero(t.rows), Records: erased.Of[row[K, A]]()})
	require(c, given)
	if c.Parallelism != 0 {
		c.Job.Failf(c.Site, "Parallelism does not apply to a %s, which keeps the changes of a key in order by running with its input", kind)
	}
	c.Parallelism, c.Rows = t.parallelism, graph.DerivedRows
	c.Body = operator.Stateless{Out: erased.Of[row[K, B]](), NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		results := stage.OutOf[row[K, B]](o.Main)
		return func(b *stage.Rows) error {
			rows := stage.Vals[row[K, A]](b)
			o.CountIn(len(rows))
			o.EnterUserCode()
			for i := range rows {
				in := &rows[i]
				out := row[K, B]{Key: in.Key, Deleted: true}
				o.Context.Current.Index = i
				err := o.Context.Try(func() error {
					if in.Deleted {
						return nil
					}
					if v, ok := f(in.Key, in.Value); ok {
						out.Value, out.Deleted = v, false
					}
					return nil
				})
				if err != nil {
					return o.Fail(err)
				}
				results.Emit(out, connector.NoTimestamp)
			}
			o.LeaveUserCode()
			return o.Main.Err()
		}
	}}
	return Table[K, B]{new(c.Add()), t.parallelism}
}
