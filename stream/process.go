package stream

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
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
	j, n := s.stream.job, &graph.Node{ID: id, Kind: "process", Keyed: true, Inputs: keyedEdges(s)}
	spec := declareFunction[K, Out](j, n, newP, opts)
	n.Body = operator.NewKeyedFactory(spec.states(), func(sides operator.Sides) operator.KeyedOperator[K] {
		op := &keyedProcess[K, In, Out, P]{}
		op.function = newFunction[K, Out](spec, sides)
		return op
	})
	return from[Out](j, j.add(n))
}

// ProcessUnkeyed applies a function to a stream without keys. The function may declare
// operator state, but no keyed state and no timers. Its hooks are those of Process.
func ProcessUnkeyed[In, Out any, P Processor[NoKey, In, Out]](s Stream[In], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	n := &graph.Node{ID: id, Kind: "process", Inputs: edges(s)}
	spec := declareFunction[NoKey, Out](s.job, n, newP, opts)
	n.Body = operator.NewUnkeyedFactory(spec.states(), func(sides operator.Sides) stage.Operator {
		op := &unkeyedProcess[In, Out, P]{}
		op.function = newFunction[NoKey, Out](spec, sides)
		return op
	})
	return from[Out](s.job, s.job.add(n))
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
	return option(func(s *settings) { s.timerLimit = &n })
}

// keyedProcess is the operator of Process.
type keyedProcess[K comparable, In, Out any, P Processor[K, In, Out]] struct {
	keyedFunction[K, Out, P]
}

func (o *keyedProcess[K, In, Out, P]) Input() any { return o }

// ReceiveKeyed implements stage.KeyedReceiver.
func (o *keyedProcess[K, In, Out, P]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	if o.Context.Diverts() {
		return coInput[K, In, Out, P]{&o.keyedFunction, P.Process}.ReceiveKeyed(b)
	}
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	vals := b.Vals
	operator.ShowRecords(&o.Keyed, vals)
	keys, times := b.Keys[:len(vals)], b.Times[:len(vals)]
	o.Context.Current.InTry = true
	for i := range vals {
		o.Tick(i)
		o.Seek(i)
		o.ctx.key, o.ctx.time = keys[i], times[i]
		if err := o.fn.Process(&o.ctx, vals[i]); err != nil {
			return o.FailKey(err)
		}
	}
	o.Context.Current.InTry = false
	o.EndBatch()
	return o.ctx.out.Main.Err()
}

// unkeyedProcess is the operator of ProcessUnkeyed.
type unkeyedProcess[In, Out any, P Processor[NoKey, In, Out]] struct {
	unkeyedFunction[Out, P]
}

func (o *unkeyedProcess[In, Out, P]) Input() any { return o }

// Receive implements stage.Receiver.
func (o *unkeyedProcess[In, Out, P]) Receive(b *stage.Rows[In]) error {
	return operator.EachRecord(&o.Base, b, o.ctx.out.Main, func(i int) error {
		o.ctx.time = b.Times[i]
		return o.fn.Process(&o.ctx, b.Vals[i])
	})
}
