package windows

import (
	"errors"
	"iter"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// Constructor creates the function of stream.ProcessWindow, and returns it with its method ProcessWindow.
type Constructor[Result any] func(*state.Registry) (function.Instance, func(window.Firing, Result) error)

// constructor is a Constructor without its type. It sets base.process.
type constructor func(*base) function.Instance

// recordSelector is AllRecords. Process reaches the code for records only through this interface, so that a job with
// an aggregator does not compile that code.
type recordSelector[Result any] interface {
	process(c *declare.Call, w windowkind.Assigner, out *erased.Type, construct Constructor[Result]) declare.Stream
}

// Process implements stream.ProcessWindow.
//
//go:noinline
func Process[K comparable, Out, In, Acc, Result any](c *declare.Call, w windowkind.Assigner,
	a agg.Aggregator[In, Acc, Result], construct Constructor[Result]) declare.Stream {
	if records, ok := a.(recordSelector[Result]); ok {
		return records.process(c, w, erased.Of[Out](), construct)
	}
	return Aggregate[K, In, Acc, Result, Out](c, w, a, nil, func(b *base) function.Instance {
		instance, process := construct(b.Registry)
		a, detach := b.agg.given.(agg.Aggregator[In, Acc, Result]), b.agg.detach
		b.process = func(f window.Firing, contents erased.Ref) error {
			acc := erased.As[Acc](contents)
			if detach {
				acc = alias.Copy(acc)
			}
			if result, ok := a.Result(acc); ok {
				return process(f, result)
			}
			if f.Empty {
				var zero Result
				return process(f, zero)
			}
			return nil
		}
		return instance
	})
}

// AllRecords implements stream.AllRecords. It has the methods of an aggregator so that Go infers the type of the
// function's argument from it. Err keeps every operator from using them.
type AllRecords[In any] struct{}

func (AllRecords[In]) process(c *declare.Call, w windowkind.Assigner, out *erased.Type, //nolint:unused // See Process.
	construct Constructor[iter.Seq[In]]) declare.Stream {
	c.Kind = "apply" // The kind tells the readers of a snapshot what the states mean.
	s := newSpec(c, w)
	s.construct = func(b *base) function.Instance {
		instance, process := construct(b.Registry)
		b.process = func(f window.Firing, l erased.Ref) error { return process(f, sequence[In](erased.As[lease](l), 0)) }
		return instance
	}
	return s.addRecords(out, fireFunction, declare.StorableOf[In]())
}

// fireFunction returns records.fire for stream.ProcessWindow.
func fireFunction(r *records) func() error { //nolint:unused // The linter misses calls through recordSelector.
	call := func(l *lease) error { return r.op.callFunction(r.op.key, r.firing, erased.RefTo(l), r.at) }
	return func() error { return r.tryLeased(call) }
}

var errAllRecords = errors.New("stream.AllRecords must be passed directly to stream.ProcessWindow; " +
	"use stream.Apply or agg.Collect here")

// Err reports that AllRecords is used as an aggregator.
func (AllRecords[In]) Err() error { return errAllRecords }

// Init implements agg.Aggregator.
func (AllRecords[In]) Init(*struct{}) {}

// Add implements agg.Aggregator.
func (AllRecords[In]) Add(*struct{}, In) error { return errAllRecords }

// Merge implements agg.Aggregator.
func (AllRecords[In]) Merge(_, _ *struct{}) error { return errAllRecords }

// Result implements agg.Aggregator.
func (AllRecords[In]) Result(*struct{}) (iter.Seq[In], bool) { return nil, false }

// Kind implements agg.Aggregator.
func (AllRecords[In]) Kind() string { return "records" }
