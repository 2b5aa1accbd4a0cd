package table

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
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
	_, edges := builder().KeyedInput(s)
	d := declare(t.job, id, enrichKind, opts, append(edges, second(t.byKey()))...)
	d.require(f != nil)
	if len(edges) == 0 {
		d.Failf("operator %q: its stream is the zero Keyed; create it with stream.KeyBy", id)
	}
	d.node.Load, d.node.Lookup = graph.LoadSecondFirst, true
	stored := rowOptions[B](d)
	addKeyed(d, d.node, func() keyedOperator[K] { return &enrichOp[K, A, B, R]{f: f, stored: stored} })
	return streamOf[R](t.job, d.node)
}

const enrichKind = "table-enrich"

type enrichOp[K comparable, A, B, R any] struct {
	keyed[K, R]
	f      func(A, *B) R
	stored []state.Option
	rows   storedRows[B]
}

func (o *enrichOp[K, A, B, R]) DeclareStates(r *state.Registry) {
	o.rows = newStoredRows[B](r, "rows", o.stored)
}
func (o *enrichOp[K, A, B, R]) Input() any { return o }

func (o *enrichOp[K, A, B, R]) SecondInput() any {
	return inputOf(&o.keyed, func(_ K, _ uint32, in *row[K, B]) error { return o.rows.set(in.value()) })
}

// ReceiveKeyed implements stage.KeyedReceiver for the stream.
func (o *enrichOp[K, A, B, R]) ReceiveKeyed(batch *stage.KeyedRows[K, A]) error {
	return inputOf(&o.keyed, func(_ K, _ uint32, a *A) error {
		b, err := o.rows.get()
		if err != nil {
			return err
		}
		return o.Context.Try(func() error {
			o.Main.Emit(o.f(*a, copyOf(b)), batch.Times[o.Context.Current.Index])
			return nil
		})
	}).ReceiveKeyed(batch)
}
