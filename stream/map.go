package stream

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
)

// factoryFunc is a stage.Factory of an operator without state.
type factoryFunc func() stage.Operator

func (f factoryFunc) NewOperator() stage.Operator { return f() }

// transform adds a stateless operator. missing is true if the user function is nil.
func transform[A, B any](s Stream[A], kind string, missing bool, opts []Option, newOperator factoryFunc) Stream[B] {
	n := apply(s.job, &graph.Node{Kind: kind, Role: graph.Operator, Inputs: edges(s), Body: newOperator}, opts)
	if missing {
		s.job.failf(n.Site, "the function of the %s is nil", kind)
	}
	return from[B](s.job, s.job.add(n))
}

// Map applies f to each record. The result keeps the record's event time. All subtasks share f, so
// it must be safe for concurrent use.
func Map[A, B any](s Stream[A], f func(A) B, opts ...Option) Stream[B] {
	return transform[A, B](s, "map", f == nil, opts, func() stage.Operator {
		return &mapper[A, B]{f: f, Stateless: operator.NewStateless[B]()}
	})
}

type mapper[A, B any] struct {
	operator.Stateless[B]
	f    func(A) B
	vals []B
}

func (m *mapper[A, B]) Input() any { return m }

func (m *mapper[A, B]) Receive(b *stage.Rows[A]) error {
	m.CountIn(len(b.Vals))
	if cap(m.vals) < len(b.Vals) {
		m.vals = make([]B, len(b.Vals))
	}
	vals, f := m.vals[:len(b.Vals)], m.f
	m.EnterUserCode()
	for i := range b.Vals {
		vals[i] = f(b.Vals[i])
	}
	m.LeaveUserCode()
	return m.Out.Pass(&stage.Rows[B]{Vals: vals, Times: b.Times})
}

// TryMap is Map with a function that can fail. An error fails the attempt.
func TryMap[A, B any](s Stream[A], f func(A) (B, error), opts ...Option) Stream[B] {
	return transform[A, B](s, "map", f == nil, opts, func() stage.Operator {
		return &tryMapper[A, B]{f: f, Stateless: operator.NewStateless[B]()}
	})
}

type tryMapper[A, B any] struct {
	operator.Stateless[B]
	f func(A) (B, error)
}

func (m *tryMapper[A, B]) Input() any { return m }

func (m *tryMapper[A, B]) Receive(b *stage.Rows[A]) error {
	m.CountIn(len(b.Vals))
	m.EnterUserCode()
	for i := range b.Vals {
		v, err := m.f(b.Vals[i])
		if err != nil {
			return m.Fail(err)
		}
		m.Out.Emit(v, b.Times[i])
	}
	m.LeaveUserCode()
	return m.Out.Err()
}

// FlatMap turns each record into any number of records, which keep its event time. emit is valid
// only during the call of f.
func FlatMap[A, B any](s Stream[A], f func(v A, emit func(B)), opts ...Option) Stream[B] {
	return transform[A, B](s, "flatmap", f == nil, opts, func() stage.Operator {
		return &flatMapper[A, B]{f: f, Stateless: operator.NewStateless[B]()}
	})
}

type flatMapper[A, B any] struct {
	operator.Stateless[B]
	f func(A, func(B))
}

func (m *flatMapper[A, B]) Input() any { return m }

func (m *flatMapper[A, B]) Receive(b *stage.Rows[A]) error {
	m.CountIn(len(b.Vals))
	var at int64
	emit := func(v B) { m.Out.Emit(v, at) }
	m.EnterUserCode()
	for i := range b.Vals {
		at = b.Times[i]
		m.f(b.Vals[i], emit)
	}
	m.LeaveUserCode()
	return m.Out.Err()
}

// Filter passes on the records for which keep returns true.
func Filter[T any](s Stream[T], keep func(T) bool, opts ...Option) Stream[T] {
	return transform[T, T](s, "filter", keep == nil, opts, func() stage.Operator {
		return &filter[T]{keep: keep, Stateless: operator.NewStateless[T]()}
	})
}

type filter[T any] struct {
	operator.Stateless[T]
	keep  func(T) bool
	vals  []T
	times []int64
}

func (m *filter[T]) Input() any { return m }

func (m *filter[T]) Receive(b *stage.Rows[T]) error {
	m.CountIn(len(b.Vals))
	if cap(m.vals) < len(b.Vals) {
		m.vals, m.times = make([]T, len(b.Vals)), make([]int64, len(b.Vals))
	}
	n, keep := 0, m.keep
	vals, times := m.vals[:len(b.Vals)], m.times[:len(b.Vals)]
	m.EnterUserCode()
	for i := range b.Vals {
		if keep(b.Vals[i]) {
			vals[n], times[n] = b.Vals[i], b.Times[i]
			n++
		}
	}
	m.LeaveUserCode()
	return m.Out.Pass(&stage.Rows[T]{Vals: vals[:n], Times: times[:n]})
}
