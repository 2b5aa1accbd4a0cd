package agg

// The aggregators in this file have the optional method Commutative; see Aggregator. Sums of floats
// lack it because their rounding depends on the order, and rankings because the order decides ties.

func commutative(aggregator any) bool {
	a, ok := aggregator.(interface{ Commutative() bool })
	return ok && a.Commutative()
}

func (count[T]) Commutative() bool        { return true }
func (sum[T, N]) Commutative() bool       { return true }
func (wrapping[T, N]) Commutative() bool  { return true }
func (extreme[T, N]) Commutative() bool   { return true }
func (*distinct[T, V]) Commutative() bool { return true }
func (*quantiles[T]) Commutative() bool   { return true }

func (p *pair[In, AccA, OutA, AccB, OutB]) Commutative() bool {
	return commutative(p.a) && commutative(p.b)
}

func (a *fieldsAggregator[In, R]) Commutative() bool {
	for _, m := range a.set.members {
		if !commutative(m.aggregator) {
			return false
		}
	}
	return true
}
