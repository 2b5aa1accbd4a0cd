package table

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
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

func transform[K comparable, A, B any](t Table[K, A], kind string, given bool, opts []stream.Option, f transformation[K, A, B]) Table[K, B] {
	d := declare(t.job, "", kind, opts, graph.Edge{From: t.node, Partition: graph.Forward, Body: stage.SpreadEdge[row[K, A]]{}})
	d.require(given)
	if d.node.Parallelism != 0 {
		d.Failf("Parallelism does not apply to a %s, which keeps the changes of a key in order by running with its input", kind)
	}
	d.node.Parallelism, d.node.Body, d.node.Rows = t.node.Parallelism, f, graph.DerivedRows
	d.Add(d.node)
	return Table[K, B]{t.job, d.node}
}

// transformation returns the new row, and false if there is none. It is a stage.Factory.
type transformation[K comparable, A, B any] func(K, A) (B, bool)

func (f transformation[K, A, B]) NewOperator() stage.Operator {
	return &transformOp[K, A, B]{operator.NewStateless[row[K, B]](), f}
}

type transformOp[K comparable, A, B any] struct {
	operator.Stateless[row[K, B]]
	f transformation[K, A, B]
}

func (o *transformOp[K, A, B]) Input() any { return o }

// Receive implements stage.Receiver. A row that is set aside is deleted, so that its old result does not stay.
func (o *transformOp[K, A, B]) Receive(b *stage.Rows[row[K, A]]) error {
	o.CountIn(len(b.Vals))
	o.EnterUserCode()
	for i := range b.Vals {
		in := &b.Vals[i]
		out := row[K, B]{Key: in.Key, Deleted: true}
		o.Context.Current.Index = i
		err := o.Context.Try(func() error {
			if in.Deleted {
				return nil
			}
			if v, ok := o.f(in.Key, in.Value); ok {
				out.Value, out.Deleted = v, false
			}
			return nil
		})
		if err != nil {
			return o.Fail(err)
		}
		o.Out.Emit(out, connector.NoTimestamp)
	}
	o.LeaveUserCode()
	return o.Out.Err()
}
