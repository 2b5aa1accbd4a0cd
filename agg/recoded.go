package agg

import "github.com/weirstream/weir/internal/state/anycodec"

// This file implements anycodec.Recode, with which a job applies its form of JSON types to the stored records.

// variant returns an Aggregator of the same types as its argument.
type variant = func(aggregator any) any

func recoding(replace anycodec.Recoder) variant {
	return func(a any) any { return anycodec.Recode(a, replace) }
}

func (r *ranking[T]) Recoded(replace anycodec.Recoder) any { return r.withCodec(replace(r.codec.c)) }

// withCodec returns r itself if c is nil.
func (r *ranking[T]) withCodec(c *anycodec.Codec) any {
	if c == nil || c == r.codec.c {
		return r
	}
	return &ranking[T]{n: r.n, score: r.score, compare: r.compare, ties: r.ties, rereads: r.rereads, codec: storedCodec[T]{c}, kind: r.kind, err: r.err}
}

func (c *collector[T, V]) Recoded(replace anycodec.Recoder) any {
	return &collector[T, V]{of: c.of, codec: storedCodec[V]{replace(c.codec.c)}, err: c.err}
}

func (t *topN[T]) Recoded(replace anycodec.Recoder) any {
	return &topN[T]{n: t.n, score: t.score, codec: t.codec.recoded(replace), err: t.err}
}

func (r encoded[T]) Recoded(replace anycodec.Recoder) any {
	return encoded[T]{r.f, r.codec.recoded(replace)}
}

func (r recordCodec[T]) recoded(replace anycodec.Recoder) recordCodec[T] {
	stored, ok := r.Codec.(storedCodec[T])
	if !ok {
		return r
	}
	if c := replace(stored.c); c != stored.c {
		r.Codec = storedCodec[T]{c}
		r.lossy = nil // JSON is the codec of earlier releases, whose records have no mark.
	}
	return r
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Recoded(replace anycodec.Recoder) any {
	return pairOf(p.a, p.b, recoding(replace))
}

func (s *swapped[In, AccA, OutA, AccB, OutB]) Recoded(replace anycodec.Recoder) any {
	return pairOf(s.b, s.a, recoding(replace))
}

func pairOf[In, AccA, OutA, AccB, OutB any](a Aggregator[In, AccA, OutA], b Aggregator[In, AccB, OutB], of variant) any {
	return Pair(of(a).(Aggregator[In, AccA, OutA]), of(b).(Aggregator[In, AccB, OutB]))
}

func (a *fieldsAggregator[In, R]) Recoded(replace anycodec.Recoder) any {
	return a.withParts(recoding(replace))
}

func (a *fieldsAggregator[In, R]) withParts(of variant) any {
	if a.set.err != nil {
		return a
	}
	fields := make([]Field[In, R], len(a.variants))
	for i, field := range a.variants {
		fields[i] = field(of)
	}
	return Fields(fields...)
}
