package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Map returns the table with the row f(key, row) for each row of t. It stores nothing, and has the
// parallelism of t. Use it to drop the fields that later operators need not store.
//
//go:noinline
func Map[K comparable, A, B any](t Table[K, A], f func(K, A) B, opts ...stream.Option) Table[K, B] {
	return Table[K, B]{transform(t.t, "table-map", f != nil, opts, tables.TypeOf[K, B](), func(key, row, result erased.Ref) erased.Ref {
		*erased.As[B](result) = f(*erased.As[K](key), *erased.As[A](row))
		return result
	})}
}

// Filter returns the table of the rows for which keep returns true. A row that stops passing is
// deleted. Filter stores nothing, and has the parallelism of t.
//
//go:noinline
func Filter[K comparable, V any](t Table[K, V], keep func(K, V) bool, opts ...stream.Option) Table[K, V] {
	return Table[K, V]{transform(t.t, "table-filter", keep != nil, opts, nil, func(key, row, _ erased.Ref) erased.Ref {
		if keep(*erased.As[K](key), *erased.As[V](row)) {
			return row
		}
		return erased.Ref{}
	})}
}

// transform adds a Map or a Filter. result is nil if the rows keep their type.
func transform(t *tables.Table, kind string, given bool, opts []stream.Option, result *tables.Type, f func(key, row, spare erased.Ref) erased.Ref) *tables.Table {
	c := begin("", kind, opts, t.Input())
	tables.Require(c, given)
	return tables.Transform(c, t, result, f)
}
