package table

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Enrich calls f for each record of s with the row that t has for the record's key, or with nil. f may
// keep the pointer. The result has the event time of the record, and later changes of t do not revise it.
//
// The sources of s wait until those of t have delivered their initial load, so one source cannot feed
// both. Afterwards a record sees the changes that have arrived before it; for the row at the record's
// event time, use stream.TemporalJoin. Enrich stores the rows of t, and also accepts stream.FailuresTo.
func Enrich[K comparable, A, B, R any](s stream.Keyed[K, A], t Table[K, B], id string, f func(A, *B) R, opts ...stream.Option) stream.Stream[R] {
	c := begin(id, enrichKind, opts, inputOf(s), t.byKey())
	require(c, f != nil)
	c.Load, c.Lookup = graph.LoadSecondFirst, true
	stored := rowOptions[B](c)
	return stream.Stream[R](addKeyed(c, erased.Of[R](), func() logic { return &enrichOp[K, A, B, R]{f: f, stored: stored} }))
}

const enrichKind = "table-enrich"

type enrichOp[K comparable, A, B, R any] struct {
	k      *keyed
	f      func(A, *B) R
	stored []state.Option
	rows   storedRows[B]
}

func (o *enrichOp[K, A, B, R]) bind(k *keyed) {
	o.k = k
	o.rows = newStoredRows[B](k.Registry, "rows", o.stored)
	k.In[0].Receive = k.Loop(o.enrich)
	k.In[1].Receive = loop(k, func(_ K, _ uint32, in *row[K, B]) error { return o.rows.set(in.value()) })
}

func (o *enrichOp[K, A, B, R]) enrich(rows *stage.Rows, i int) error {
	b, err := o.rows.get()
	if err != nil {
		return err
	}
	return o.k.Context.Try(func() error {
		(*stage.Out[R])(o.k.Main).Emit(o.f(*(*A)(rows.Val(i)), copyOf(b)), rows.Times[i])
		return nil
	})
}
