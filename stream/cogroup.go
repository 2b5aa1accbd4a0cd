package stream

import (
	"cmp"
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
	group := func(_ *stage.Context, key K, w window.Span, first []A, second []B, out *windowResults[Out]) error {
		return f(key, w, first, second, out.emit)
	}
	if f == nil {
		group = nil
	}
	return groupWindows(c, id, "co-group", w, group, false, opts)
}

// WindowJoin is an inner join of two streams by key and window. When a window fires, it calls join
// for each pair of a record of the first stream and a record of the second, and emits the results.
// A window that fires again emits all its pairs again. join must not change what its arguments
// refer to, because other pairs share them. Everything else is as for CoGroup.
func WindowJoin[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id string, w window.Assigner,
	join func(a A, b B) Out, opts ...Option) Stream[Out] {
	pairs := func(c *stage.Context, _ K, _ window.Span, first []A, second []B, out *windowResults[Out]) error {
		for i := range first {
			for j := range second {
				err := c.TryStored(stage.Stored{Value: &first[i], Partner: &second[j], EventTime: out.at}, func() error {
					out.emit(join(first[i], second[j]))
					return nil
				})
				if err != nil {
					return err
				}
			}
		}
		return nil
	}
	if join == nil {
		pairs = nil
	}
	return groupWindows(c, id, "window-join", w, pairs, true, opts)
}

// groupWindows implements CoGroup. If inner is true, it skips the windows that lack the records of
// one input, without decoding the others.
func groupWindows[K comparable, A, B, Out any](c Connected[Keyed[K, A], Keyed[K, B]], id, kind string, w window.Assigner,
	f func(*stage.Context, K, window.Span, []A, []B, *windowResults[Out]) error, inner bool, opts []Option) Stream[Out] {
	job, typeA, typeB := c.first.stream.job, reflect.TypeFor[A](), reflect.TypeFor[B]()
	d := declareWindows(job, id, kind, twoInputs(keyedEdges(c.first), keyedEdges(c.second)), w, opts, typeA, typeB)
	d.require(f != nil, "the function")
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
			if inner && (first.Buffer.Count(i, j) == 0 || second.Buffer.Count(i, j) == 0) {
				return nil
			}
			as, err := first.Get(i, j)
			if err != nil {
				return err
			}
			bs, err := second.Get(i, j)
			if err != nil {
				return err
			}
			c := input.op.Context
			if inner { // WindowJoin diverts single pairs.
				return f(c, input.op.key, w, as, bs, out)
			}
			return c.TryGroup(stage.Stored{Value: new(as), Partner: new(bs), EventTime: out.at}, func() error {
				return f(c, input.op.key, w, as, bs, out)
			}, func(failure stage.BadRecord) error {
				return cmp.Or(divertWindow(c, first, i, j, failure), divertWindow(c, second, i, j, failure))
			})
		}}
	}
	return from[Out](job, d.add(newWindowFactory[K](d, bind), typeA, typeB))
}
