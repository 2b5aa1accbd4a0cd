package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/function"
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
// the options are those of Process. LoadFirst reads the backlog of the second stream first, at each start.
func CoProcess[K comparable, A, B, Out any, P CoProcessor[K, A, B, Out]](c Connected[Keyed[K, A], Keyed[K, B]], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	call := begin(id, "co-process", opts, c.first.input(), c.second.input())
	return Stream[Out](function.Process(call, erased.Of[Out](), newP != nil, func(r *state.Registry) function.Instance {
		fn := newP(r)
		ctx, f := bind[K, Out](fn)
		f.In = [2]function.Method{method(ctx, fn, P.ProcessFirst), method(ctx, fn, P.ProcessSecond)}
		return f
	}))
}
