package agg

import "github.com/weirstream/weir/internal/state/anycodec"

// table.GroupBy calls the method ForRows of an aggregator that has it. The result is an Aggregator of the same
// types that stores records as tables store rows, so that nil stays apart from empty. Its accumulators never
// reach another run.

func forRows[In, Acc, Out any](a Aggregator[In, Acc, Out]) Aggregator[In, Acc, Out] {
	if r, ok := a.(interface{ ForRows() any }); ok {
		return r.ForRows().(Aggregator[In, Acc, Out])
	}
	return a
}

func (r *ranking[T]) ForRows() any {
	exact := anycodec.TypeOf[T]().Row()
	if exact == nil {
		return r
	}
	return &ranking[T]{n: r.n, score: r.score, compare: r.compare, ties: r.ties, rereads: r.rereads, codec: storedCodec[T]{exact}, kind: r.kind, err: r.err}
}

func (c *collector[T, V]) ForRows() any {
	exact := anycodec.TypeOf[V]().Row()
	if exact == nil {
		return c
	}
	return &collector[T, V]{of: c.of, codec: storedCodec[V]{exact}, err: c.err}
}

func (p *pair[In, AccA, OutA, AccB, OutB]) ForRows() any { return Pair(forRows(p.a), forRows(p.b)) }

func (s *swapped[In, AccA, OutA, AccB, OutB]) ForRows() any { return Pair(forRows(s.b), forRows(s.a)) }

func (a *fieldsAggregator[In, R]) ForRows() any {
	if a.set.err != nil {
		return a
	}
	fields := make([]Field[In, R], len(a.forRows))
	for i, field := range a.forRows {
		fields[i] = field()
	}
	return Fields(fields...)
}
