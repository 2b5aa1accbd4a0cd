package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Change is a change of one row. Old is nil for an insertion, and New is nil for a deletion.
type Change[K comparable, V any] struct {
	Key      K
	Old, New *V
}

// Changes returns the changes of a table as they happen, without event times. The changes of a key are
// in order, and each Old is the previous New. The operator stores the rows for that purpose.
//
// The stream includes the initial load and intermediate values, which can differ between runs. To
// publishes neither.
//
//go:noinline
func Changes[K comparable, V any](t Table[K, V], id string, opts ...stream.Option) stream.Stream[Change[K, V]] {
	c := begin(id, "table-changes", opts, t.t.ByKey())
	return stream.Stream[Change[K, V]](tables.Changes(c, t.t, erased.Of[Change[K, V]](), func(key, old, row, result erased.Ref) {
		*erased.As[Change[K, V]](result) = Change[K, V]{*erased.As[K](key), copyOf[V](old), copyOf[V](row)}
	}))
}
