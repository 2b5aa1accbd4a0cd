package agg

import "github.com/weirstream/weir/internal/state/anycodec"

// table.GroupBy calls the method ForRows of an aggregator that has it. The result is an Aggregator of the same
// types that stores records as tables store rows, so that nil stays apart from empty. Its accumulators never
// reach another run.

func forRows(a any) any {
	if r, ok := a.(interface{ ForRows() any }); ok {
		return r.ForRows()
	}
	return a
}

func (r *ranking[T]) ForRows() any { return r.withCodec(anycodec.TypeOf[T]().Row()) }

func (c *collector[T, V]) ForRows() any {
	exact := anycodec.TypeOf[V]().Row()
	if exact == nil {
		return c
	}
	return &collector[T, V]{of: c.of, codec: storedCodec[V]{exact}, err: c.err}
}

func (p *pair[In, AccA, OutA, AccB, OutB]) ForRows() any { return pairOf(p.a, p.b, forRows) }

func (s *swapped[In, AccA, OutA, AccB, OutB]) ForRows() any { return pairOf(s.b, s.a, forRows) }

func (a *fieldsAggregator[In, R]) ForRows() any { return a.withParts(forRows) }
