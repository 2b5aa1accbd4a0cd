package streamtest

import (
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// ConnectedHarness is a Harness for a part of a job that has two inputs. Push and PushAt feed the
// first input; PushSecond and PushSecondAt feed the second. Watermark and End apply to both inputs
// together; WatermarkFirst, WatermarkSecond, EndFirst and EndSecond apply to one.
//
// The watermark of an operator that reads both inputs is the earlier of their two watermarks.
// Watermark leaves an input unchanged that is already further ahead or has ended.
type ConnectedHarness[A, B, Out any] struct {
	*Harness[either[A, B], Out]
	first      func(A) time.Time
	second     func(B) time.Time
	secondFeed *feed[either[A, B]]
}

// either is a record of one of two inputs.
type either[A, B any] struct {
	a A
	b B
}

// NewConnected returns a harness for a part of a job that takes two streams; see New. Timestamps
// may be passed once for each record type. If A and B are the same type, one function serves both
// inputs.
func NewConnected[A, B, Out any](t testing.TB, pipeline func(first stream.Stream[A], second stream.Stream[B]) stream.Stream[Out], opts ...Option) *ConnectedHarness[A, B, Out] {
	t.Helper()
	o, err := optionsOf(opts)
	if err != nil {
		t.Fatal(err)
	}
	h := &ConnectedHarness[A, B, Out]{first: timestampsOf[A](&o)}
	types := []reflect.Type{reflect.TypeFor[A](), reflect.TypeFor[B]()}
	if types[0] == types[1] {
		h.second = any(h.first).(func(B) time.Time)
	} else {
		h.second = timestampsOf[B](&o)
	}
	if err := o.checkUnusedTimestamps(types...); err != nil {
		t.Fatal(err)
	}
	if pipeline == nil {
		t.Fatal("the pipeline is nil")
	}
	h.Harness = newHarness(t, func(c *core, first stream.Stream[either[A, B]]) stream.Stream[Out] {
		var second stream.Stream[either[A, B]]
		h.secondFeed, second = addFeed[either[A, B]](c, secondInputID)
		return pipeline(
			stream.Map(first, func(v either[A, B]) A { return v.a }, stream.ID("test-first"), stream.Parallelism(1)),
			stream.Map(second, func(v either[A, B]) B { return v.b }, stream.ID("test-second"), stream.Parallelism(1)))
	}, o)
	return h
}

// CoProcess returns a harness for a function on two keyed streams. It runs stream.CoProcess
// with the id "process". Push feeds the first stream and PushSecond the second.
func CoProcess[K comparable, A, B, Out any, P stream.CoProcessor[K, A, B, Out]](t testing.TB, firstKey func(A) K, secondKey func(B) K, newP func(*state.Registry) P, opts ...Option) *ConnectedHarness[A, B, Out] {
	t.Helper()
	return NewConnected(t, func(first stream.Stream[A], second stream.Stream[B]) stream.Stream[Out] {
		return stream.CoProcess(stream.Connect(stream.KeyBy(first, firstKey), stream.KeyBy(second, secondKey)), "process", newP)
	}, opts...)
}

// KeyedBroadcastProcess returns a harness for a function on a keyed stream and a broadcast stream.
// It runs stream.KeyedBroadcastProcess with the id "process". Push feeds the keyed stream and
// PushSecond the broadcast stream.
func KeyedBroadcastProcess[K comparable, In, B, Out any, P stream.BroadcastProcessor[K, In, B, Out]](t testing.TB, key func(In) K, newP func(*state.Registry) P, opts ...Option) *ConnectedHarness[In, B, Out] {
	t.Helper()
	return NewConnected(t, func(in stream.Stream[In], second stream.Stream[B]) stream.Stream[Out] {
		return stream.KeyedBroadcastProcess(stream.Connect(stream.KeyBy(in, key), stream.Broadcast(second)), "process", newP)
	}, opts...)
}

// BroadcastProcess returns a harness for a function on an unkeyed stream and a broadcast stream. It
// runs stream.BroadcastProcess with the id "process". Push feeds the unkeyed stream and PushSecond
// the broadcast stream.
func BroadcastProcess[In, B, Out any, P stream.BroadcastProcessor[stream.NoKey, In, B, Out]](t testing.TB, newP func(*state.Registry) P, opts ...Option) *ConnectedHarness[In, B, Out] {
	t.Helper()
	return NewConnected(t, func(in stream.Stream[In], second stream.Stream[B]) stream.Stream[Out] {
		return stream.BroadcastProcess(stream.Connect(in, stream.Broadcast(second)), "process", newP)
	}, opts...)
}

// Push sends records to the first input; see Harness.Push.
func (h *ConnectedHarness[A, B, Out]) Push(vals ...A) {
	h.core.t.Helper()
	for _, v := range vals {
		var at time.Time
		if h.first != nil {
			at = h.first(v)
		}
		h.feed.push(h.core, either[A, B]{a: v}, at)
	}
}

// PushAt is like Push, but gives all records the event time at.
func (h *ConnectedHarness[A, B, Out]) PushAt(at time.Time, vals ...A) {
	h.core.t.Helper()
	for _, v := range vals {
		h.feed.push(h.core, either[A, B]{a: v}, at)
	}
}

// PushSecond sends records to the second input; see Harness.Push. For a broadcast function, the
// second input is the broadcast stream.
func (h *ConnectedHarness[A, B, Out]) PushSecond(vals ...B) {
	h.core.t.Helper()
	for _, v := range vals {
		var at time.Time
		if h.second != nil {
			at = h.second(v)
		}
		h.secondFeed.push(h.core, either[A, B]{b: v}, at)
	}
}

// PushSecondAt is like PushSecond, but gives all records the event time at.
func (h *ConnectedHarness[A, B, Out]) PushSecondAt(at time.Time, vals ...B) {
	h.core.t.Helper()
	for _, v := range vals {
		h.secondFeed.push(h.core, either[A, B]{b: v}, at)
	}
}

// WatermarkFirst advances the event time of the first input to at. It fails the test if at is
// before the watermark of that input, or if that input has ended.
func (h *ConnectedHarness[A, B, Out]) WatermarkFirst(at time.Time) {
	h.core.t.Helper()
	h.core.watermark("WatermarkFirst", at, h.core.inputs[:1])
}

// WatermarkSecond is WatermarkFirst for the second input.
func (h *ConnectedHarness[A, B, Out]) WatermarkSecond(at time.Time) {
	h.core.t.Helper()
	h.core.watermark("WatermarkSecond", at, h.core.inputs[1:])
}

// EndFirst ends the first input, which then no longer holds back event time. Once both inputs have
// ended, the effect is that of End. EndFirst fails the test if the input has already ended.
func (h *ConnectedHarness[A, B, Out]) EndFirst() {
	h.core.t.Helper()
	h.core.end("EndFirst", h.core.inputs[:1])
}

// EndSecond is EndFirst for the second input.
func (h *ConnectedHarness[A, B, Out]) EndSecond() {
	h.core.t.Helper()
	h.core.end("EndSecond", h.core.inputs[1:])
}

// Restore calls Harness.Restore and returns h.
func (h *ConnectedHarness[A, B, Out]) Restore(from *Snapshot, opts ...SharedOption) *ConnectedHarness[A, B, Out] {
	h.core.t.Helper()
	h.Harness.Restore(from, opts...)
	return h
}

// Rescale calls Harness.Rescale and returns h.
func (h *ConnectedHarness[A, B, Out]) Rescale(parallelism int) *ConnectedHarness[A, B, Out] {
	h.core.t.Helper()
	h.Harness.Rescale(parallelism)
	return h
}
