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
	if m.Context.Diverts() {
		return operator.EachRecord(&m.Base, b, m.Out, func(i int) error {
			m.Out.Emit(m.f(b.Vals[i]), b.Times[i])
			return nil
		})
	}
	m.CountIn(len(b.Vals))
	if cap(m.vals) < len(b.Vals) {
		m.vals = make([]B, len(b.Vals))
	}
	vals, f, current := m.vals[:len(b.Vals)], m.f, &m.Context.Current
	m.EnterUserCode()
	for i := range b.Vals {
		current.Index = i
		vals[i] = f(b.Vals[i])
	}
	m.LeaveUserCode()
	return m.Out.Pass(&stage.Rows[B]{Vals: vals, Times: b.Times, Origin: b.Origin})
}

// TryMap is Map with a function that can fail. An error fails the attempt, unless FailuresTo diverts the
// record.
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
	return operator.EachRecord(&m.Base, b, m.Out, func(i int) error {
		v, err := m.f(b.Vals[i])
		if err == nil {
			m.Out.Emit(v, b.Times[i])
		}
		return err
	})
}

// FlatMap turns each record into any number of records, which keep its event time. emit is valid
// only during the call of f.
func FlatMap[A, B any](s Stream[A], f func(v A, emit func(B)), opts ...Option) Stream[B] {
	return transform[A, B](s, "flatmap", f == nil, opts, func() stage.Operator {
		return &flatMapper[A, B]{f: f, Stateless: operator.NewStateless[B]()}
	})
}

// TryFlatMap is FlatMap with a function that can fail. An error fails the attempt, unless FailuresTo
// diverts the record.
func TryFlatMap[A, B any](s Stream[A], f func(v A, emit func(B)) error, opts ...Option) Stream[B] {
	return transform[A, B](s, "flatmap", f == nil, opts, func() stage.Operator {
		return &flatMapper[A, B]{try: f, Stateless: operator.NewStateless[B]()}
	})
}

type flatMapper[A, B any] struct {
	operator.Stateless[B]
	// One of f and try is set.
	f   func(A, func(B))
	try func(A, func(B)) error
	// at is the event time of the current record.
	at int64
}

func (m *flatMapper[A, B]) Input() any { return m }

func (m *flatMapper[A, B]) Receive(b *stage.Rows[A]) error {
	emit := m.Out.EmitAt(&m.at)
	if m.try != nil || m.Context.Diverts() {
		return operator.EachRecord(&m.Base, b, m.Out, func(i int) error {
			if m.at = b.Times[i]; m.try != nil {
				return m.try(b.Vals[i], emit)
			}
			m.f(b.Vals[i], emit)
			return nil
		})
	}
	m.CountIn(len(b.Vals))
	m.EnterUserCode()
	m.Out.BeginInput(b.Origin)
	m.expand(b.Vals, b.Times, emit)
	m.LeaveUserCode()
	return m.Out.EndInput()
}

// expand calls f with each record. Go passes a large argument through a temporary copy, and the
// processor stalls if it reads that copy at once. Each record is therefore copied one call ahead.
func (m *flatMapper[A, B]) expand(vals []A, times []int64, emit func(B)) {
	begin := func(i int) {
		m.Context.Current.Index, m.at = i, times[i]
		m.Out.NextInput()
	}
	var even, odd A
	for i := 0; i <= len(vals); i += 2 {
		if i < len(vals) {
			even = vals[i]
		}
		if i > 0 {
			begin(i - 1)
			m.f(odd, emit)
		}
		if i+1 < len(vals) {
			odd = vals[i+1]
		}
		if i < len(vals) {
			begin(i)
			m.f(even, emit)
		}
	}
}

// Filter passes on the records for which keep returns true.
func Filter[T any](s Stream[T], keep func(T) bool, opts ...Option) Stream[T] {
	return transform[T, T](s, "filter", keep == nil, opts, func() stage.Operator {
		return &filter[T]{keep: keep, Stateless: operator.NewStateless[T]()}
	})
}

// TryFilter is Filter with a function that can fail. An error fails the attempt, unless FailuresTo
// diverts the record.
func TryFilter[T any](s Stream[T], keep func(T) (bool, error), opts ...Option) Stream[T] {
	try := func(v T, emit func(T)) error {
		kept, err := keep(v)
		if kept && err == nil {
			emit(v)
		}
		return err
	}
	return transform[T, T](s, "filter", keep == nil, opts, func() stage.Operator {
		return &flatMapper[T, T]{try: try, Stateless: operator.NewStateless[T]()}
	})
}

type filter[T any] struct {
	operator.Stateless[T]
	keep  func(T) bool
	vals  []T
	times []int64
	kept  stage.Selection
}

func (m *filter[T]) Input() any { return m }

func (m *filter[T]) Receive(b *stage.Rows[T]) error {
	if m.Context.Diverts() {
		return operator.EachRecord(&m.Base, b, m.Out, func(i int) error {
			if m.keep(b.Vals[i]) {
				m.Out.Emit(b.Vals[i], b.Times[i])
			}
			return nil
		})
	}
	m.CountIn(len(b.Vals))
	if n := len(b.Vals); len(m.vals) < n {
		m.vals, m.times, m.kept.Indexes = make([]T, n), make([]int64, n), make([]int32, n)
	}
	n := m.selectRecords(b.Vals)
	vals, times, in, inTimes := m.vals[:n], m.times[:n], b.Vals, b.Times[:len(b.Vals)]
	for to, from := range m.kept.Indexes[:n] {
		vals[to], times[to] = in[from], inTimes[from]
	}
	out := &stage.Rows[T]{Vals: vals, Times: times}
	if m.kept.From = b.Origin; b.Origin != nil {
		out.Origin = &m.kept
	}
	return m.Out.Pass(out)
}

// selectRecords stores the indexes of the records to keep, and returns their number. The loop has no
// branch that depends on a record.
func (m *filter[T]) selectRecords(vals []T) (n int) {
	keep, indexes, current := m.keep, m.kept.Indexes, &m.Context.Current
	m.EnterUserCode()
	for i := range vals {
		current.Index, indexes[n] = i, int32(i)
		if keep(vals[i]) {
			n++
		}
	}
	m.LeaveUserCode()
	return n
}
