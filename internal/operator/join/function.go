package join

import (
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
)

// Function is a user's function and the types of its arguments, in the form that all kinds of join use.
type Function struct {
	// given is false if the user's function is nil.
	given bool
	// outer is true for an input whose unmatched records are passed to the function.
	outer [2]bool
	types [2]declare.Storable
	out   *erased.Type
	// bind returns the function of one subtask.
	bind func(o *operator.Keyed) emitFunc
}

// emitFunc emits the result for a pair with the event time at. nil is a missing partner. It neither keeps nor
// changes the records. A failure names or diverts the record of the input own, whose event time is ts.
type emitFunc func(a, b erased.Ref, own int, ts, at int64) error

// Inner returns the Function of an inner join.
//
//go:noinline
func Inner[A, B, Out any](join func(A, B) Out) Function {
	return newFunction(join != nil, [2]bool{}, func(out *stage.Out[Out]) func(*A, *B, int64) {
		return func(a *A, b *B, at int64) { out.Emit(join(*a, *b), at) }
	})
}

// Left returns the Function of a left outer join.
//
//go:noinline
func Left[A, B, Out any](join func(A, *B) Out) Function {
	return newFunction(join != nil, [2]bool{true, false}, func(out *stage.Out[Out]) func(*A, *B, int64) {
		var second copies[B]
		return func(a *A, b *B, at int64) { out.Emit(join(*a, second.of(b)), at) }
	})
}

// Right returns the Function of a right outer join.
//
//go:noinline
func Right[A, B, Out any](join func(*A, B) Out) Function {
	return newFunction(join != nil, [2]bool{false, true}, func(out *stage.Out[Out]) func(*A, *B, int64) {
		var first copies[A]
		return func(a *A, b *B, at int64) { out.Emit(join(first.of(a), *b), at) }
	})
}

// Full returns the Function of a full outer join.
//
//go:noinline
func Full[A, B, Out any](join func(*A, *B) Out) Function {
	return newFunction(join != nil, [2]bool{true, true}, func(out *stage.Out[Out]) func(*A, *B, int64) {
		var first copies[A]
		var second copies[B]
		return func(a *A, b *B, at int64) { out.Emit(join(first.of(a), second.of(b)), at) }
	})
}

// newFunction takes the constructor of a function that joins a pair and emits the result with an event time. Returning
// the result would copy it once more.
//
//go:noinline
func newFunction[A, B, Out any](given bool, outer [2]bool, newJoin func(*stage.Out[Out]) func(*A, *B, int64)) Function {
	return Function{given, outer, [2]declare.Storable{declare.StorableOf[A](), declare.StorableOf[B]()}, erased.Of[Out](), func(o *operator.Keyed) emitFunc {
		join := newJoin(stage.OutOf[Out](o.Main))
		return func(a, b erased.Ref, own int, ts, at int64) error {
			var value, partner any = erased.As[A](a), erased.As[B](b)
			if own == 1 {
				value, partner = partner, value
			}
			return o.Context.TryPair(value, partner, ts, func() error {
				join(erased.As[A](a), erased.As[B](b), at)
				return nil
			})
		}
	}}
}

// kind names the kind of the join, in the graph and in stored state.
func (f *Function) kind() string {
	return [2][2]string{{"inner", "right"}, {"left", "full"}}[flag(f.outer[0])][flag(f.outer[1])]
}

// declare checks the function, and takes the options for the stored records.
func (f *Function) declare(c *declare.Call) {
	c.Require(f.given, "the join function")
	c.Describe("join", f.kind())
	f.types = [2]declare.Storable{c.Store(f.types[0]), c.Store(f.types[1])}
}

// copies makes the copies to which the pointers of an outer join refer. The user may keep such
// a pointer, so its target is never used again. Copies are allocated in blocks.
type copies[T any] struct{ free []T }

// copyBytes bounds the block that one kept pointer keeps alive, unless a record is larger.
const copyBytes = 2 << 10

// of returns a pointer to a copy of *v, or nil if v is nil.
func (c *copies[T]) of(v *T) *T {
	if v == nil {
		return nil
	}
	if len(c.free) == 0 {
		c.free = make([]T, min(16, max(1, copyBytes/(reflect.TypeOf(v).Elem().Size()+1))))
	}
	p := &c.free[0]
	*p, c.free = *v, c.free[1:]
	return p
}

// flag returns a bool as the note of a record in a timeline.
func flag(set bool) int64 {
	if set {
		return 1
	}
	return 0
}
