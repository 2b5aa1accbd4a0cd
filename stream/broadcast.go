package stream

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
)

// broadcastKind is the kind of the nodes that may declare broadcast state.
const broadcastKind = "broadcast process"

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
//	stream.KeyedBroadcastProcess(stream.Connect(keyed, stream.Broadcast(rules)), "id", newP, stream.LoadFirst())
//
// The function may have the hooks and the state of Process. It may also declare broadcast
// state with state.BroadcastIn. Without LoadFirst, records of the first stream can precede
// the backlog of the broadcast stream, and the job then logs a warning.
func KeyedBroadcastProcess[K comparable, In, B, Out any, P BroadcastProcessor[K, In, B, Out]](c Connected[Keyed[K, In], Stream[B]], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	j := c.second.job
	n := &graph.Node{ID: id, Kind: broadcastKind, Load: graph.LoadWatched, Keyed: true, Inputs: twoInputs(keyedEdges(c.first), edges(c.second))}
	spec := declareFunction[K, Out](j, n, newP, opts)
	checkBroadcast(n, c.second)
	n.Body = operator.NewKeyedFactory(spec.states(), func(sides operator.Sides) operator.KeyedOperator[K] {
		op := &keyedBroadcast[K, In, B, Out, P]{}
		op.function = newFunction[K, Out](spec, sides)
		return op
	})
	return from[Out](j, j.add(n))
}

// BroadcastProcess is KeyedBroadcastProcess for a stream without keys. The function may
// declare operator state and broadcast state, but no keyed state and no timers.
func BroadcastProcess[In, B, Out any, P BroadcastProcessor[NoKey, In, B, Out]](c Connected[Stream[In], Stream[B]], id string, newP func(*state.Registry) P, opts ...Option) Stream[Out] {
	j := c.second.job
	n := &graph.Node{ID: id, Kind: broadcastKind, Load: graph.LoadWatched, Inputs: twoInputs(edges(c.first), edges(c.second))}
	spec := declareFunction[NoKey, Out](j, n, newP, opts)
	checkBroadcast(n, c.second)
	n.Body = operator.NewUnkeyedFactory(spec.states(), func(sides operator.Sides) stage.Operator {
		op := &unkeyedBroadcast[In, B, Out, P]{}
		op.function = newFunction[NoKey, Out](spec, sides)
		return op
	})
	return from[Out](j, j.add(n))
}

// checkBroadcast records a mistake in the job unless s goes to all subtasks of the node.
func checkBroadcast[B any](n *graph.Node, s Stream[B]) {
	if slices.ContainsFunc(s.inputs, func(in input) bool { return in.partition != graph.Broadcast }) {
		s.job.failf(n.Site, "operator %q: the second stream of Connect does not go to all subtasks; wrap it in stream.Broadcast", n.ID)
	}
}

// keyedBroadcast is the operator of KeyedBroadcastProcess.
type keyedBroadcast[K comparable, In, B, Out any, P BroadcastProcessor[K, In, B, Out]] struct {
	keyedProcess[K, In, Out, P]
}

// SecondInput implements stage.TwoInput.
func (o *keyedBroadcast[K, In, B, Out, P]) SecondInput() any {
	return &broadcastInput[K, In, B, Out, P]{function: &o.function, eachKey: o.eachKey, endVisit: o.EndVisit}
}

// eachKey implements Ctx.EachKey.
func (o *keyedBroadcast[K, In, B, Out, P]) eachKey(fn func(K) error) error {
	o.EndVisit()
	err := o.EachKey(func(key K) error {
		o.ctx.key = key
		return fn(key)
	})
	var none K
	o.ctx.key = none
	return err
}

// unkeyedBroadcast is the operator of BroadcastProcess.
type unkeyedBroadcast[In, B, Out any, P BroadcastProcessor[NoKey, In, B, Out]] struct {
	unkeyedProcess[In, Out, P]
}

// SecondInput implements stage.TwoInput.
func (o *unkeyedBroadcast[In, B, Out, P]) SecondInput() any {
	return &broadcastInput[NoKey, In, B, Out, P]{function: &o.function}
}

// broadcastInput passes the records of the broadcast stream to the function.
type broadcastInput[K comparable, In, B, Out any, P BroadcastProcessor[K, In, B, Out]] struct {
	function *function[K, Out, P]
	// eachKey and endVisit are nil if the first stream has no keys.
	eachKey  func(func(K) error) error
	endVisit func()
}

// Receive implements stage.Receiver.
func (in *broadcastInput[K, In, B, Out, P]) Receive(b *stage.Rows[B]) error {
	f := in.function
	f.base.CountIn(len(b.Vals))
	f.base.EnterUserCode()
	var none K
	c := f.base.Context
	f.ctx.eachKey = in.eachKey
	f.registry.AllowBroadcast(true)
	for i := range b.Vals {
		c.Current.Index, f.ctx.key, f.ctx.time = i, none, b.Times[i]
		if err := c.Try(func() error { return f.fn.ProcessBroadcast(&f.ctx, b.Vals[i]) }); err != nil {
			return f.base.Fail(err)
		}
		if in.endVisit != nil {
			in.endVisit()
		}
	}
	f.registry.AllowBroadcast(false)
	f.ctx.eachKey = nil
	f.base.LeaveUserCode()
	return f.ctx.out.Main.Err()
}

var errEachKey = errors.New("EachKey can be called only in ProcessBroadcast of a function on a keyed stream, and calls cannot be nested")

// EachKey calls fn for each key of the subtask that has keyed state or timers, in no
// particular order. During the call that key is the current key, and its state can be read
// and written. A key whose state has expired may still be visited; its state reads as absent.
// EachKey stops at the first error of fn and returns it, wrapped with the key.
//
// EachKey may be called only in ProcessBroadcast. The subtask does nothing else until EachKey
// returns, and with the LSM backend every key that is not in memory is read from disk.
func (c *Ctx[K, Out]) EachKey(fn func(key K) error) error {
	eachKey := c.eachKey
	if eachKey == nil {
		return errEachKey
	}
	c.eachKey = nil
	defer func() { c.eachKey = eachKey }()
	return eachKey(fn)
}
