package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/state"
)

// BroadcastProcessor is a function on a stream that is connected to a broadcast stream.
// Every subtask receives all records of the broadcast stream and keeps what it needs in
// state.Broadcast.
type BroadcastProcessor[K comparable, In, B, Out any] interface {
	// Process handles a record of the first stream. Broadcast state is read-only here and
	// in OnTimer.
	Processor[K, In, Out]
	// ProcessBroadcast handles a record of the broadcast stream. It may write broadcast
	// state, and must do so identically in every subtask. There is no current key;
	// Ctx.EachKey visits all keys. Every subtask runs the method, so a record that it emits
	// is emitted once per subtask.
	ProcessBroadcast(ctx *Ctx[K, Out], v B) error
}

// KeyedBroadcastProcess applies a function with state to a keyed stream and a broadcast
// stream:
//
//	stream.KeyedBroadcastProcess(stream.Connect(keyed, stream.Broadcast(rules)), "id", newP)
//
// The function may have the hooks and the state of Process. It may also declare broadcast
// state with state.BroadcastIn. At each start it reads the backlog of the broadcast stream
// first, unless one source feeds both streams; see [LoadFirst].
func KeyedBroadcastProcess[K comparable, In, B, Out any, P BroadcastProcessor[K, In, B, Out]](c Connected[Keyed[K, In], Stream[B]], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	return addBroadcast[K, In, B, Out](begin(id, function.BroadcastKind, opts, c.first.input(), c.second.input()), newP)
}

// BroadcastProcess is KeyedBroadcastProcess for a stream without keys. The function may
// declare operator state and broadcast state, but no keyed state and no timers.
func BroadcastProcess[In, B, Out any, P BroadcastProcessor[NoKey, In, B, Out]](c Connected[Stream[In], Stream[B]], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	return addBroadcast[NoKey, In, B, Out](begin(id, function.BroadcastKind, opts, c.first.input(), c.second.input()), newP)
}

//go:noinline
func addBroadcast[K comparable, In, B, Out any, P BroadcastProcessor[K, In, B, Out]](c *declare.Call, newP func(*state.Registry) P) Stream[Out] {
	return Stream[Out](function.Process(c, erased.Of[Out](), newP != nil, func(r *state.Registry) function.Instance {
		fn := newP(r)
		ctx, f := bind[K, Out](fn)
		f.In = [2]function.Method{method(ctx, fn, P.Process), method(ctx, fn, P.ProcessBroadcast)}
		return f
	}))
}

// EachKey calls fn for each key of the subtask that has keyed state or timers, in no
// particular order. During the call that key is the current key, and its state can be read
// and written. A key whose state has expired may still be visited; its state reads as absent.
// EachKey stops at the first error of fn and returns it, wrapped with the key.
//
// EachKey may be called only in ProcessBroadcast. The subtask does nothing else until EachKey
// returns, and with the LSM backend every key that is not in memory is read from disk.
func (c *Ctx[K, Out]) EachKey(fn func(key K) error) error {
	return c.call.EachKey(func() error { return fn(c.key) })
}
