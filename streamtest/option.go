package streamtest

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/state/ondisk"
	"github.com/weirstream/weir/stream"
)

// Option configures a Harness.
type Option interface{ forHarness(*options) }

// RunOption configures Run or Survives. Every Crash is a RunOption.
type RunOption interface{ forRun(*runConfig) }

// SharedOption is an option that is valid for a Harness and for Run, Survives and Start.
type SharedOption interface {
	Option
	RunOption
}

// options is the configuration of a harness.
type options struct {
	parallelism, maxParallelism int
	backend                     stream.StateBackend
	// start is the time given with StartAt, or nil.
	start *time.Time
	from  *Snapshot
	// restoresWatermarks is true with RestoreWatermarks.
	restoresWatermarks bool
	// timestamps holds the func(In) time.Time of each Timestamps option. In may differ between
	// them.
	timestamps []any
	optionErrors
}

// optionErrors collects the errors of invalid options.
type optionErrors []error

func (r *optionErrors) reject(format string, args ...any) {
	*r = append(*r, fmt.Errorf(format, args...))
}

func (r optionErrors) err() error { return errors.Join(r...) }

type option func(*options)

func (o option) forHarness(to *options) { o(to) }

type parallelism int

func (p parallelism) forHarness(o *options) { o.parallelism = p.checked(&o.optionErrors) }
func (p parallelism) forRun(s *runConfig)   { s.parallelism = p.checked(&s.optionErrors) }

func (p parallelism) checked(r *optionErrors) int {
	if p < 1 {
		r.reject("Parallelism(%d): the parallelism must be at least 1", p)
	}
	return int(p)
}

// Parallelism sets the number of subtasks of every operator that does not set its own. n must be at
// least 1. The default is 1 for a harness. For Run, Survives and Start it is the parallelism that
// the job's code sets, or 1.
func Parallelism(n int) SharedOption { return parallelism(n) }

type backend stream.StateBackend

func (b backend) forHarness(o *options) { o.backend = b.checked(&o.optionErrors) }
func (b backend) forRun(s *runConfig)   { s.backend = b.checked(&s.optionErrors) }

func (b backend) checked(r *optionErrors) stream.StateBackend {
	is := stream.StateBackend(b)
	if is != stream.Heap && is != stream.LSM {
		r.reject("Backend(%q): the backend must be stream.Heap or stream.LSM", is)
	}
	if err := ondisk.Check("use stream.Heap"); err != nil && is == stream.LSM {
		r.reject("Backend(stream.LSM): %v", err)
	}
	return is
}

// Backend selects where keyed state is kept. The default is stream.Heap, whatever the job's code
// sets. With stream.LSM the backend has no cache: the state of a key is written to a database in a
// temporary directory of the test after each batch of records or timers, and is read from there
// when it is next used. Passed to Restore, Backend changes the backend.
func Backend(b stream.StateBackend) SharedOption { return backend(b) }

// MaxParallelism sets the number of key groups. n must be at least 1. The default is the same as
// for a job: 128, or more for a large parallelism.
func MaxParallelism(n int) Option {
	return option(func(o *options) {
		o.maxParallelism = n
		if n < 1 {
			o.reject("MaxParallelism(%d): the number of key groups must be at least 1", n)
		}
	})
}

// StartAt sets the initial time of the virtual wall clock. The default is the Unix epoch or, with
// From, the time at which the snapshot was taken.
func StartAt(t time.Time) Option { return option(func(o *options) { o.start = &t }) }

// Timestamps sets the function that assigns event times to the records passed to Push, as the
// watermark strategy of the job's source would. The function returns the zero Time for a record
// without an event time. In must be the input type of the harness.
func Timestamps[In any](of func(In) time.Time) Option {
	return option(func(o *options) { o.timestamps = append(o.timestamps, of) })
}

// From starts the harness from a snapshot of another harness, for example of an earlier version of
// the pipeline. The wall clock resumes from the time of the snapshot. If End was called before the
// snapshot was taken, the input of the new harness has ended too.
func From(s *Snapshot) Option {
	return option(func(o *options) {
		o.from = s
		if s == nil {
			o.reject("From(nil): the snapshot is nil; take one with Harness.Snapshot first")
		}
	})
}

// RestoreWatermarks makes Restore, Rescale and From resume from the watermarks that the inputs had in the snapshot, as a
// job does. By default they reset these watermarks, as a job does when it has to discard them. They are also reset if the
// snapshot is from a harness with another number of inputs.
func RestoreWatermarks() Option { return option(func(o *options) { o.restoresWatermarks = true }) }

func optionsOf(opts []Option) (options, error) {
	o := options{parallelism: 1}
	for i, opt := range opts {
		o.apply(i, opt)
	}
	return o, o.err()
}

// apply applies opt. i is its position in the argument list, for error messages.
func (o *options) apply(i int, opt Option) {
	if opt == nil {
		o.reject("option %d is nil", i+1)
		return
	}
	opt.forHarness(o)
}

// timestampsOf removes the Timestamps options for records of type In from o. It returns the
// function of the last such option, or nil.
func timestampsOf[In any](o *options) func(In) time.Time {
	var of func(In) time.Time
	o.timestamps = slices.DeleteFunc(o.timestamps, func(given any) bool {
		f, ok := given.(func(In) time.Time)
		if ok && f == nil {
			o.reject("the function passed to Timestamps is nil")
		}
		if ok {
			of = f
		}
		return ok
	})
	return of
}

// checkUnusedTimestamps rejects the Timestamps options that timestampsOf has not consumed, because
// they match none of the input types. It returns all option errors.
func (o *options) checkUnusedTimestamps(types ...reflect.Type) error {
	for _, given := range o.timestamps {
		o.reject("the function passed to Timestamps is a %T, but the records are of type %v", given, joined(types))
	}
	return o.err()
}

func joined(types []reflect.Type) string {
	var names []string
	for _, t := range types {
		names = append(names, t.String())
	}
	return strings.Join(names, " and ")
}
