package stream

import (
	"iter"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/operator/windows"
	"github.com/weirstream/weir/window"
)

// CoGroup is Apply for two streams with the same key type. When a window fires, the function receives the key's records
// of both streams in that window. One of the two slices may be nil, so the function can express outer joins:
//
//	stream.CoGroup(stream.Connect(ordersByID, paymentsByOrder), "unpaid", window.Tumbling(time.Hour),
//		func(id string, w window.Span, orders []Order, payments []Payment, emit func(string)) error {
//			if len(payments) == 0 {
//				emit(id)
//			}
//			return nil
//		})
//
// Windows follow the lower of the two watermarks. Sessions and count windows are formed from the
// records of both streams together, and window.SessionBy needs streams of the same type. The function
// of window.By can take an interface that both types implement. Use
// LateFirstTo and LateSecondTo instead of LateTo. With event-time windows, a stream that uses only
// watermark.NoEventTime is a build error.
func CoGroup[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	f func(key K, w window.Span, first []A, second []B, emit func(Out)) error, opts ...Option) Stream[Out] {
	return Stream[Out](windows.CoGroup(begin(id, "co-group", opts, c.first.input(), c.second.input()), windowkind.Assigner(w), f))
}

// CoGroupSeq is CoGroup with sequences instead of slices; see ApplySeq. One of the two sequences may be
// empty, but neither is nil.
func CoGroupSeq[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	f func(key K, w window.Span, first iter.Seq[A], second iter.Seq[B], emit func(Out)) error, opts ...Option) Stream[Out] {
	return Stream[Out](windows.CoGroupSeq(begin(id, "co-group", opts, c.first.input(), c.second.input()), windowkind.Assigner(w), f))
}

// WindowJoin is an inner join of two streams by key and window. When a window fires, it calls join
// for each pair of a record of the first stream and a record of the second, and emits the results.
// A window that fires again emits all its pairs again. join must not change what its arguments
// refer to, because other pairs share them. Everything else is as for CoGroupSeq.
func WindowJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	join func(a A, b B) Out, opts ...Option) Stream[Out] {
	return Stream[Out](windows.Join(begin(id, "window-join", opts, c.first.input(), c.second.input()), windowkind.Assigner(w), join))
}
