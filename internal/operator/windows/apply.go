package windows

import (
	"iter"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/window"
)

// Apply implements stream.Apply.
//
//go:noinline
func Apply[K comparable, In, Out any](c *declare.Call, w windowkind.Assigner, f func(K, window.Span, []In, func(Out)) error) declare.Stream {
	return addRecords(c, w, f != nil, erased.Of[Out](), func(r *records) func() error {
		emit := stage.EmitAt[Out](r.op.results, &r.at)
		return func() error {
			stored, err := r.all(0)
			if err != nil {
				return err
			}
			all := erased.Values[In](stored)
			return r.try(&all, nil, func() error { return f(*erased.As[K](r.op.key), r.firing.Window, all, emit) })
		}
	}, declare.StorableOf[In]())
}

// ApplySeq implements stream.ApplySeq.
//
//go:noinline
func ApplySeq[K comparable, In, Out any](c *declare.Call, w windowkind.Assigner, f func(K, window.Span, iter.Seq[In], func(Out)) error) declare.Stream {
	return addRecords(c, w, f != nil, erased.Of[Out](), func(r *records) func() error {
		emit := stage.EmitAt[Out](r.op.results, &r.at)
		return func() error {
			return r.tryLeased(func(l *lease) error {
				return f(*erased.As[K](r.op.key), r.firing.Window, sequence[In](l, 0), emit)
			})
		}
	}, declare.StorableOf[In]())
}

// CoGroup implements stream.CoGroup.
//
//go:noinline
func CoGroup[K comparable, A, B, Out any](c *declare.Call, w windowkind.Assigner, f func(K, window.Span, []A, []B, func(Out)) error) declare.Stream {
	return addRecords(c, w, f != nil, erased.Of[Out](), func(r *records) func() error {
		emit := stage.EmitAt[Out](r.op.results, &r.at)
		return func() error {
			first, err := r.all(0)
			if err != nil {
				return err
			}
			second, err := r.all(1)
			if err != nil {
				return err
			}
			as, bs := erased.Values[A](first), erased.Values[B](second)
			return r.try(new(as), new(bs), func() error { return f(*erased.As[K](r.op.key), r.firing.Window, as, bs, emit) })
		}
	}, declare.StorableOf[A](), declare.StorableOf[B]())
}

// CoGroupSeq implements stream.CoGroupSeq.
//
//go:noinline
func CoGroupSeq[K comparable, A, B, Out any](c *declare.Call, w windowkind.Assigner, f func(K, window.Span, iter.Seq[A], iter.Seq[B], func(Out)) error) declare.Stream {
	return addRecords(c, w, f != nil, erased.Of[Out](), func(r *records) func() error {
		emit := stage.EmitAt[Out](r.op.results, &r.at)
		return func() error {
			return r.tryLeased(func(l *lease) error {
				return f(*erased.As[K](r.op.key), r.firing.Window, sequence[A](l, 0), sequence[B](l, 1), emit)
			})
		}
	}, declare.StorableOf[A](), declare.StorableOf[B]())
}

// Join implements stream.WindowJoin.
//
//go:noinline
func Join[A, B, Out any](c *declare.Call, w windowkind.Assigner, join func(A, B) Out) declare.Stream {
	return addRecords(c, w, join != nil, erased.Of[Out](), func(r *records) func() error {
		out := stage.OutOf[Out](r.op.results)
		pair := func(a, b erased.Ref) error {
			return r.op.Context.TryStored(stage.Stored{Value: erased.As[A](a), Partner: erased.As[B](b), EventTime: r.at}, func() error {
				out.Emit(join(*erased.As[A](a), *erased.As[B](b)), r.at)
				return nil
			})
		}
		r.op.pairs = new(operator.Pairs)
		return func() error { return r.eachPair(pair) }
	}, declare.StorableOf[A](), declare.StorableOf[B]())
}

//go:noinline
func sequence[T any](l *lease, input int) iter.Seq[T] {
	return func(yield func(T) bool) {
		l.each(input, func(v erased.Ref) bool { return yield(*erased.As[T](v)) })
	}
}
