package streamtest

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// Harness runs a part of a job step by step. Its methods fail the test with t.Fatal, except Expect,
// which uses t.Error. Call them only on the test's goroutine, and never from the code under test.
type Harness[In, Out any] struct {
	// Output is the main output.
	*Output[Out]
	core      *core
	feed      *feed[In]
	timestamp func(In) time.Time
	out       stream.Stream[Out]
}

// New returns a harness for a part of a job. pipeline receives the input stream, applies the
// operators under test, and returns the output stream. New calls it once. The operators start with
// the first step; call Side before that to capture side outputs. The harness is closed when the
// test ends.
func New[In, Out any](t testing.TB, pipeline func(in stream.Stream[In]) stream.Stream[Out], opts ...Option) *Harness[In, Out] {
	t.Helper()
	o, err := optionsOf(opts)
	if err != nil {
		t.Fatal(err)
	}
	of := timestampsOf[In](&o)
	if err := o.checkUnusedTimestamps(reflect.TypeFor[In]()); err != nil {
		t.Fatal(err)
	}
	if pipeline == nil {
		t.Fatal("the pipeline is nil")
	}
	h := newHarness(t, func(_ *core, in stream.Stream[In]) stream.Stream[Out] { return pipeline(in) }, o)
	h.timestamp = of
	return h
}

func newHarness[In, Out any](t testing.TB, pipeline func(*core, stream.Stream[In]) stream.Stream[Out], o options) *Harness[In, Out] {
	t.Helper()
	h := &Harness[In, Out]{Output: &Output[Out]{t: t, name: "the output"}}
	h.core = &core{t: t, job: stream.NewJob("test"), opts: o, clock: clockAt(time.Unix(0, 0)), blobs: mem.New(), outputs: map[string]bool{}}
	var in stream.Stream[In]
	h.feed, in = addFeed[In](h.core, inputID)
	h.out = pipeline(h.core, in)
	if o.from != nil {
		h.core.clock = o.from.clock
		h.core.resume(o.from)
	}
	if o.start != nil {
		h.core.clock = clockAt(*o.start)
	}
	if reflect.ValueOf(h.out).IsZero() {
		t.Fatal("the pipeline returned a zero Stream; it must return the stream that it derives from its input")
	}
	output(h.core, h.out, outputID, h.Output)
	h.core.build()
	t.Cleanup(h.Close)
	return h
}

// output adds a sink that collects the records of s in to.
func output[T any](c *core, s stream.Stream[T], id string, to *Output[T]) {
	to.balance = c.balance
	stream.To(s, id, sink[T]{to})
	c.outputs[id] = true
}

// Process returns a harness for a function on a keyed stream. It runs stream.Process with the id
// "process".
func Process[K comparable, In, Out any, P stream.Processor[K, In, Out]](t testing.TB, key func(In) K, newP func(*state.Registry) P, opts ...Option) *Harness[In, Out] {
	t.Helper()
	return New(t, func(in stream.Stream[In]) stream.Stream[Out] {
		return stream.Process(stream.KeyBy(in, key), "process", newP)
	}, opts...)
}

// ProcessUnkeyed returns a harness for a function on an unkeyed stream. It runs
// stream.ProcessUnkeyed with the id "process".
func ProcessUnkeyed[In, Out any, P stream.Processor[stream.NoKey, In, Out]](t testing.TB, newP func(*state.Registry) P, opts ...Option) *Harness[In, Out] {
	t.Helper()
	return New(t, func(in stream.Stream[In]) stream.Stream[Out] {
		return stream.ProcessUnkeyed(in, "process", newP)
	}, opts...)
}

// Side returns a side output of the operator that produces the harness's main output. Call it
// before the first step, because side outputs without a consumer are dropped. To reach the side
// outputs of other operators, use stream.SideOutput inside the pipeline.
func Side[T, In, Out any](h *Harness[In, Out], tag stream.Tag[T]) *Output[T] {
	h.core.t.Helper()
	if h.core.starts > 0 {
		h.core.t.Fatalf("side output %q was requested after the first step, so its records have been dropped; call Side right after New", tag.Name())
	}
	o := &Output[T]{t: h.core.t, name: fmt.Sprintf("side output %q", tag.Name())}
	s := stream.SideOutput(h.out, tag)
	if _, err := h.core.job.Build(); err != nil {
		h.core.t.Fatalf("Side applies to the operator whose output the pipeline returns: %v\nFor the side outputs of other operators, use stream.SideOutput inside the pipeline", err)
	}
	output(h.core, s, fmt.Sprintf("test-side-%d", len(h.core.outputs)), o)
	h.core.build()
	return o
}

// Push sends records to the input, one at a time. When it returns, all records that they caused are
// in the outputs. The Timestamps option assigns their event times; without it they have none. Push
// fails the test after End.
func (h *Harness[In, Out]) Push(vals ...In) {
	h.core.t.Helper()
	for _, v := range vals {
		var at time.Time
		if h.timestamp != nil {
			at = h.timestamp(v)
		}
		h.feed.push(h.core, v, at)
	}
}

// PushAt is like Push, but gives all records the event time at, regardless of the Timestamps
// option.
func (h *Harness[In, Out]) PushAt(at time.Time, vals ...In) {
	h.core.t.Helper()
	for _, v := range vals {
		h.feed.push(h.core, v, at)
	}
}

// Watermark advances event time to at, declaring that no more records with a time at or before it
// will arrive. Timers and windows that are due by then fire. Watermark fails the test if at is
// before the current watermark, or after End.
func (h *Harness[In, Out]) Watermark(at time.Time) {
	h.core.t.Helper()
	h.core.watermark("Watermark", at, h.core.inputs)
}

// Now returns the time of the virtual wall clock, which drives processing-time timers and state
// TTL. The clock does not run by itself; move it with AdvanceClock.
func (h *Harness[In, Out]) Now() time.Time { return h.core.clock.time() }

// AdvanceClock moves the wall clock forward by d, which must not be negative. The clock stops at
// each processing-time timer on the way, so the function sees the timer's own time when it fires.
// Functions see whole milliseconds; smaller remainders accumulate across calls.
func (h *Harness[In, Out]) AdvanceClock(d time.Duration) {
	h.core.t.Helper()
	h.core.ensureRunning("AdvanceClock")
	if d < 0 {
		h.core.t.Fatalf("AdvanceClock(%v): the duration is negative; the wall clock cannot go backward", d)
	}
	h.core.advance(h.core.clock.after(d))
}

// End ends the input. Event time advances to its maximum, so all event-time timers and windows
// fire, and then EndInput runs. Pending processing-time timers are dropped. Restoring a snapshot
// taken after End does not run EndInput again.
func (h *Harness[In, Out]) End() {
	h.core.t.Helper()
	h.core.end("End", h.core.inputs)
}

// Try calls steps and returns the job's error instead of failing the test, or nil if the job did
// not fail. The error is either a function's error with the id of its operator, or a panic with its
// stack. The first error aborts steps. After an error, the only valid calls on the harness are
// Restore, with an earlier snapshot, and Close.
func (h *Harness[In, Out]) Try(steps func()) (err error) {
	h.core.trying++
	defer func() {
		h.core.trying--
		if p := recover(); p != nil {
			f, ok := p.(failure)
			if !ok {
				panic(p)
			}
			err = f.error
		}
	}()
	steps()
	return nil
}

// Close stops the harness as a failure would: it calls Close on the functions, but not EndInput. An
// error from a function's Close fails the test. Close is called automatically when the test ends;
// repeated calls do nothing.
func (h *Harness[In, Out]) Close() {
	h.core.t.Helper()
	h.core.close()
}

// failure is the panic value that carries a job's error to Try.
type failure struct{ error }
