package stream

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/state"
)

// Processor is a function with state, which Process applies to a keyed stream. The state
// and the timers that its constructor declares are scoped to the key of the current record.
// Process lists the optional hooks.
type Processor[K comparable, In, Out any] interface {
	// Process handles a record. Unless FailuresTo diverts the record, an error fails the attempt:
	// the job restarts from its last checkpoint, or ends. ctx is valid only during the call.
	Process(ctx *Ctx[K, Out], v In) error
}

// NoKey is the key type of functions on streams without keys.
type NoKey struct{}

// Process applies a function with state to a keyed stream. The id identifies the function's
// state in snapshots.
//
// The constructor newP runs once when the job is built, to find out which state the function
// has, and once in every subtask of every attempt. It must declare the same state each time
// and must not open resources; the hook Open is for that. One subtask's function is never
// called concurrently. Besides Process, the function may have these hooks:
//
//	Initialize(*Runtime) error              the state is available, restored or empty
//	Open(*Runtime) error                    follows Initialize
//	OnTimer(*Ctx[K, Out], time.Time) error  a timer is due; required if timers are declared
//	Snapshot() error                        a snapshot follows: move buffered data into state
//	EndInput(*Ctx[K, Out]) error            the input has ended; there is no current key
//	Close() error                           always called, also after a failure
//
// EndInput runs once per subtask and can use only operator state. If it had run in all
// subtasks before the restored snapshot, it runs again only if further records arrive. If it
// had run in only some and the parallelism has changed, it runs in all subtasks, so a
// function should remove from its state what EndInput has emitted.
func Process[K comparable, In, Out any, P Processor[K, In, Out]](s Keyed[K, In], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	return addProcess[K, In, Out](begin(id, "process", opts, s.input()), newP)
}

// ProcessUnkeyed applies a function to a stream without keys. The function may declare
// operator state, but no keyed state and no timers. Its hooks are those of Process.
func ProcessUnkeyed[In, Out any, P Processor[NoKey, In, Out]](s Stream[In], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	return addProcess[NoKey, In, Out](begin(id, "process", opts, s.input()), newP)
}

// TimerLimit is an option of a function with timers. It bounds the timers that
// OnTimer may set, in one subtask, without getting closer to an end:
//
//   - timers at or before the time of the timer that fires, and
//   - once the input has ended or is drained, event timers that are later than
//     every record. All of them are due, so a periodic timer would never stop.
//
// Beyond n such timers in one round of firing the job fails. The default is one
// million plus 100 for each key. n must be positive.
func TimerLimit(n int64) Option {
	return option{Name: "TimerLimit", Owners: "a function on a keyed stream", Value: n}
}

// addProcess implements Process and ProcessUnkeyed.
//
//go:noinline
func addProcess[K comparable, In, Out any, P Processor[K, In, Out]](c *declare.Call, newP func(*state.Registry) P) Stream[Out] {
	return Stream[Out](function.Process(c, erased.Of[Out](), newP != nil, func(r *state.Registry) function.Instance {
		fn := newP(r)
		ctx, f := bind[K, Out](fn)
		f.In[0] = method(ctx, fn, P.Process)
		return f
	}))
}

// method returns the record loops of one method of fn.
//
//go:noinline
func method[K comparable, In, Out, P any](ctx *Ctx[K, Out], fn P, process func(P, *Ctx[K, Out], In) error) function.Method {
	return function.Method{
		Record: func(v erased.Ref) error { return process(fn, ctx, *erased.As[In](v)) },
		Batch: func(k *operator.Keyed, rows *stage.Rows) error {
			vals := stage.Vals[In](rows)
			keys, times := stage.Keys[K](rows)[:len(vals)], rows.Times[:len(vals)]
			for i := range vals {
				k.Tick(i)
				k.Seek(i)
				ctx.key, ctx.call.Time = keys[i], times[i]
				if err := process(fn, ctx, vals[i]); err != nil {
					return err
				}
			}
			return nil
		},
	}
}
