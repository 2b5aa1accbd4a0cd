package stream

import (
	"cmp"
	"iter"
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// CoGroup is Apply for two streams with the same key type. When a window fires, the function
// receives the key's records of both streams in that window. One of the two slices may be nil, so
// the function can express outer joins.
//
// Windows follow the lower of the two watermarks. Sessions and count windows are formed from the
// records of both streams together, and window.SessionBy needs streams of the same type. Use
// LateFirstTo and LateSecondTo instead of LateTo. With event-time windows, a stream that uses only
// watermark.NoEventTime is a build error.
func CoGroup[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	f func(key K, w window.Span, first []A, second []B, emit func(Out)) error, opts ...Option) Stream[Out] {
	return groupWindows(c, id, "co-group", w, f != nil, opts, func(key K, first storedWindow[A], second storedWindow[B], out *windowResults[Out]) error {
		as, err := first.all()
		if err != nil {
			return err
		}
		bs, err := second.all()
		if err != nil {
			return err
		}
		return first.context.TryGroup(stage.Stored{Value: new(as), Partner: new(bs), EventTime: out.at}, func() error {
			return f(key, first.span, as, bs, out.emit)
		}, func(failure stage.BadRecord) error { return cmp.Or(first.divert(failure), second.divert(failure)) })
	})
}

// CoGroupSeq is CoGroup with sequences instead of slices; see ApplySeq. One of the two sequences may be
// empty, but neither is nil.
func CoGroupSeq[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	f func(key K, w window.Span, first iter.Seq[A], second iter.Seq[B], emit func(Out)) error, opts ...Option) Stream[Out] {
	return groupWindows(c, id, "co-group", w, f != nil, opts, func(key K, first storedWindow[A], second storedWindow[B], out *windowResults[Out]) error {
		defer first.close()
		defer second.close()
		return first.context.TryGroup(stage.Stored{Value: &first.span, EventTime: out.at}, func() error {
			return f(key, first.span, first.sequence, second.sequence, out.emit)
		}, func(failure stage.BadRecord) error { return cmp.Or(first.divert(failure), second.divert(failure)) })
	})
}

// maxDecodedPartners is the size in bytes up to which WindowJoin decodes the second input's records of a
// window only once.
const maxDecodedPartners = 1 << 20

// WindowJoin is an inner join of two streams by key and window. When a window fires, it calls join
// for each pair of a record of the first stream and a record of the second, and emits the results.
// A window that fires again emits all its pairs again. join must not change what its arguments
// refer to, because other pairs share them. Everything else is as for CoGroupSeq.
func WindowJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	join func(a A, b B) Out, opts ...Option) Stream[Out] {
	return groupWindows(c, id, "window-join", w, join != nil, opts, func(_ K, first storedWindow[A], second storedWindow[B], out *windowResults[Out]) (err error) {
		if first.len() == 0 || second.len() == 0 {
			return nil
		}
		var decoded []B
		if !second.records.Buffer.Exceeds(second.i, second.j, maxDecodedPartners) {
			if decoded, err = second.all(); err != nil {
				return err
			}
		}
		return first.each(func(a *A) (err error) {
			pair := func(b *B) error {
				return first.context.TryStored(stage.Stored{Value: a, Partner: b, EventTime: out.at}, func() error {
					out.emit(join(*a, *b))
					return nil
				})
			}
			if decoded == nil {
				return second.each(pair)
			}
			for i := 0; i < len(decoded) && err == nil; i++ {
				err = pair(&decoded[i])
			}
			return err
		})
	})
}

// groupWindows is applyWindows for two inputs.
func groupWindows[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id, kind string, w window.Assigner, hasFunction bool, opts []Option,
	fire func(K, storedWindow[A], storedWindow[B], *windowResults[Out]) error) Stream[Out] {
	job, typeA, typeB := c.first.stream.job, reflect.TypeFor[A](), reflect.TypeFor[B]()
	d := declareWindows(job, id, kind, twoInputs(keyedEdges(c.first), keyedEdges(c.second)), w, opts, typeA, typeB)
	d.require(hasFunction, "the function")
	if d.valid && w.Spec().EventTime() {
		requireJoinEventTime(job, d.set.Node)
	}
	d.holdRecords(reflect.TypeFor[windowing.Runs]())
	storedA, storedB := d.set.recordOptions(typeA), d.set.recordOptions(typeB)
	checkStorable[A](d.set, 0)
	checkStorable[B](d.set, 1)
	bind := func(h *windowHost, r *state.Registry) {
		out := newWindowResults[Out](h)
		first := windowing.NewRecords[A](r, "first", h.engine.Table, 0, storedA)
		second := windowing.NewRecords[B](r, "second", h.engine.Table, 1, storedB)
		input := newWindowInput[K](h, first.Add)
		h.inputs = append(h.inputs, input)
		h.inputs = append(h.inputs, newWindowInput[K](h, second.Add))
		h.contents = bufferedWindows{windowing.Buffers{first.Buffer, second.Buffer}, &out.at, func(w window.Span, i, j int) error {
			c := input.op.Context
			return fire(input.op.key, storedWindow[A]{c, first, w, i, j}, storedWindow[B]{c, second, w, i, j}, out)
		}}
	}
	return from[Out](job, d.add(newWindowFactory[K](d, bind), typeA, typeB))
}
