package table

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/tables"
	"github.com/weirstream/weir/stream"
)

// Join returns the table with the row f(a, b) for each primary key that both tables have. It stores the
// rows of both. To join by a field of a, use JoinOn.
func Join[K comparable, A, B, R any](a Table[K, A], b Table[K, B], id string, f func(A, B) R, opts ...stream.Option) Table[K, R] {
	return Table[K, R]{join(id, opts, inner[K](a.t, b.t, f))}
}

// LeftJoin is Join with a row for each row of a. f receives nil if b lacks the key, and may keep the
// pointer.
func LeftJoin[K comparable, A, B, R any](a Table[K, A], b Table[K, B], id string, f func(A, *B) R, opts ...stream.Option) Table[K, R] {
	return Table[K, R]{join(id, opts, left[K](a.t, b.t, f))}
}

// OuterJoin is Join with a row for each key that either table has. f receives nil for the table that lacks
// the key, and may keep the pointers.
//
//go:noinline
func OuterJoin[K comparable, A, B, R any](a Table[K, A], b Table[K, B], id string, f func(*A, *B) R, opts ...stream.Option) Table[K, R] {
	j := &tables.Joiner{A: a.t, B: b.t, Result: tables.TypeOf[K, R](), Left: true, Right: true}
	if f != nil {
		j.Join = func(a, b, result erased.Ref) { *erased.As[R](result) = f(copyOf[A](a), copyOf[B](b)) }
	}
	return Table[K, R]{join(id, opts, j)}
}

// JoinOn joins each row of a with the row of b to which it refers. ref returns the foreign key, and
// false if the row refers to nothing. The result has the primary keys of a, and no row where the
// referenced row is missing.
//
// The join stores the rows of both tables. A change in a costs one call of f, and a change in b one
// call for each row that refers to it. The join adds the operators ID-references and ID-results.
func JoinOn[K, F comparable, A, B, R any](a Table[K, A], b Table[F, B], id string, ref func(A) (F, bool), f func(A, B) R, opts ...stream.Option) Table[K, R] {
	return joinOn[K, R](id, opts, ref, inner[K](a.t, b.t, f))
}

// LeftJoinOn is JoinOn with a row for each row of a. f receives nil if the row refers to nothing or to
// a missing row, and may keep the pointer.
func LeftJoinOn[K, F comparable, A, B, R any](a Table[K, A], b Table[F, B], id string, ref func(A) (F, bool), f func(A, *B) R, opts ...stream.Option) Table[K, R] {
	return joinOn[K, R](id, opts, ref, left[K](a.t, b.t, f))
}

//go:noinline
func inner[K comparable, A, B, R any](a, b *tables.Table, f func(A, B) R) *tables.Joiner {
	j := &tables.Joiner{A: a, B: b, Result: tables.TypeOf[K, R]()}
	if f != nil {
		j.Join = func(a, b, result erased.Ref) { *erased.As[R](result) = f(*erased.As[A](a), *erased.As[B](b)) }
	}
	return j
}

//go:noinline
func left[K comparable, A, B, R any](a, b *tables.Table, f func(A, *B) R) *tables.Joiner {
	j := &tables.Joiner{A: a, B: b, Result: tables.TypeOf[K, R](), Left: true}
	if f != nil {
		j.Join = func(a, b, result erased.Ref) { *erased.As[R](result) = f(*erased.As[A](a), copyOf[B](b)) }
	}
	return j
}

func join(id string, opts []stream.Option, j *tables.Joiner) *tables.Table {
	c := begin(id, "table-join", opts, j.A.ByKey(), j.B.ByKey())
	tables.Require(c, j.Join != nil)
	return tables.Join(c, j)
}

//go:noinline
func joinOn[K comparable, R any, F comparable, A any](id string, opts []stream.Option, ref func(A) (F, bool), j *tables.Joiner) Table[K, R] {
	c := begin(id, "table-join-on", opts, j.A.ByKey(), j.B.ByKey())
	tables.Require(c, ref != nil && j.Join != nil)
	return Table[K, R]{tables.JoinOn(c, &tables.ForeignKey{
		Joiner: j, Subscriptions: tables.Addressed[F, K, A](), Answers: tables.Answers[K, R](),
		Reference: func(a, to erased.Ref) (refers bool) {
			*erased.As[F](to), refers = ref(*erased.As[A](a))
			return refers
		},
	})}
}
