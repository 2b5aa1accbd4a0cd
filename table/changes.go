package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/state"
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
func Changes[K comparable, V any](t Table[K, V], id string, opts ...stream.Option) stream.Stream[Change[K, V]] {
	c := begin(id, "table-changes", opts, t.byKey())
	stored := rowOptions[V](c)
	return stream.Stream[Change[K, V]](addKeyed(c, erased.Of[Change[K, V]](), func() logic { return &changesOp[K, V]{stored: stored} }))
}

type changesOp[K comparable, V any] struct {
	k      *keyed
	stored []state.Option
	rows   storedRows[V]
}

func (o *changesOp[K, V]) bind(k *keyed) {
	o.k = k
	o.rows = newStoredRows[V](k.Registry, "rows", o.stored)
	k.In[0].Receive = loop(k, o.apply)
}

func (o *changesOp[K, V]) apply(key K, _ uint32, in *row[K, V]) error {
	old, changed, err := o.rows.replace(in.value())
	if changed {
		emit(o.k, Change[K, V]{key, copyOf(old), copyOf(in.value())})
	}
	return err
}
