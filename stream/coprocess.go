package stream

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
)

// CoProcessor is a function with state on two streams that have the same key type. Both
// methods use the same state and timers, those of the current record's key. An error fails
// the attempt, and ctx is valid only during the call.
type CoProcessor[K comparable, A, B, Out any] interface {
	// ProcessFirst handles a record of the first stream of Connect.
	ProcessFirst(ctx *Ctx[K, Out], v A) error
	// ProcessSecond handles a record of the second stream of Connect.
	ProcessSecond(ctx *Ctx[K, Out], v B) error
}

// CoProcess applies a function with state to two keyed streams, as Flink's
// KeyedCoProcessFunction does:
//
//	stream.CoProcess(stream.Connect(ordersByID, paymentsByID), "match", newMatcher)
//
// The records of the two streams arrive in no particular order, so the function must handle
// either one arriving first. Event timers follow the lower of the two watermarks, and
// EndInput runs when both streams have ended. The constructor, the hooks, side outputs and
// the options are those of Process. LoadFirst reads the backlog of the second stream first.
func CoProcess[K comparable, A, B, Out any, P CoProcessor[K, A, B, Out]](c Connected[Keyed[K, A], Keyed[K, B]], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	j := c.first.stream.job
	n := &graph.Node{ID: id, Kind: "co-process", Keyed: true, Inputs: twoInputs(keyedEdges(c.first), keyedEdges(c.second))}
	spec := declareFunction[K, Out](j, n, newP, opts)
	n.Body = operator.NewKeyedFactory(spec.states(), func(sides operator.Sides) operator.KeyedOperator[K] {
		op := &coProcess[K, A, B, Out, P]{}
		op.function = newFunction[K, Out](spec, sides)
		return op
	})
	return from[Out](j, j.add(n))
}

// coProcess is the operator of CoProcess.
type coProcess[K comparable, A, B, Out any, P CoProcessor[K, A, B, Out]] struct {
	keyedFunction[K, Out, P]
}

func (o *coProcess[K, A, B, Out, P]) Input() any {
	return coInput[K, A, Out, P]{&o.keyedFunction, P.ProcessFirst}
}

// SecondInput implements stage.TwoInput.
func (o *coProcess[K, A, B, Out, P]) SecondInput() any {
	return coInput[K, B, Out, P]{&o.keyedFunction, P.ProcessSecond}
}

// coInput passes the records of one input to a method of the function.
type coInput[K comparable, In, Out, P any] struct {
	op     *keyedFunction[K, Out, P]
	method func(P, *Ctx[K, Out], In) error
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (in coInput[K, In, Out, P]) ReceiveKeyed(b *stage.KeyedRows[K, In]) error {
	o := in.op
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	operator.ShowRecords(&o.Keyed, b.Vals)
	for i := range b.Vals {
		o.Tick(i)
		o.Seek(i)
		o.ctx.key, o.ctx.time = b.Keys[i], b.Times[i]
		if err := o.Context.Try(func() error { return in.method(o.fn, &o.ctx, b.Vals[i]) }); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	return o.ctx.out.Main.Err()
}
