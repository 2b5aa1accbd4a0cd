package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// aggregateBeforeShuffle lets the producers of an aggregateOp send partial aggregates, if the
// aggregator allows that.
func (s *aggregateSpec[K, In, Acc, Mid, Out]) aggregateBeforeShuffle(inputs []graph.Edge) {
	if a, ok := s.agg.(interface{ Commutative() bool }); !ok || !a.Commutative() {
		return
	}
	for i, e := range inputs {
		inputs[i].Body = stage.AggregatingEdge[K, In, Acc]{HashEdge: e.Body.(stage.HashEdge[K, In]), Windows: s.windows, Aggregator: s.agg}
	}
}

// Partials implements stage.PartialInput.
func (o *aggregateOp[K, In, Acc, Mid, Out]) Partials() any {
	return partialMerger[K, In, Acc, Mid, Out]{o}
}

type partialMerger[K comparable, In, Acc, Mid, Out any] struct {
	op *aggregateOp[K, In, Acc, Mid, Out]
}

var errLatePartial = errors.New("a partial aggregate has arrived after its window has fired; this is a bug in Weir")

// ReceiveKeyed implements stage.KeyedReceiver.
func (m partialMerger[K, In, Acc, Mid, Out]) ReceiveKeyed(b *stage.KeyedRows[K, stage.Partial[Acc]]) error {
	o := m.op
	o.Context.Current.Batch = nil // A failure must not present a partial aggregate as a record.
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	var records int64
	for i := range b.Vals {
		o.Tick(i)
		o.Seek(i)
		records += b.Vals[i].Records
		if err := o.merge(&b.Vals[i].Acc, b.Times[i]); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	o.CountIn(int(records) - len(b.Vals))
	o.Context.Metrics.Counter("recordsPreAggregated").Add(records)
	return o.Main.Err()
}

// merge is add for a partial aggregate.
func (o *aggregateOp[K, In, Acc, Mid, Out]) merge(partial *Acc, ts int64) error {
	slice, _ := o.panes.Locate(ts)
	if slice.MaxTimestamp() <= o.Watermark {
		return errLatePartial
	}
	start := slice.Start
	if !o.located || start != o.slice {
		o.locate(start)
	}
	marked := o.marks != nil && !o.marks.Needless(o.firstDue) && o.mark(start)
	if err := o.spec.agg.Merge(o.panes.At(start), partial); err != nil {
		return err
	}
	o.panes.Keep()
	if o.panes.Added() && !marked {
		o.schedule(start)
	}
	return nil
}
