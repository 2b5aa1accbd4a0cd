package async

import (
	"context"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/state"
)

// item is a record in the queue, with the place for its result.
type item interface {
	Record
	parts() (in, out erased.Ref, at times)
}

// times are those of a record, in milliseconds. arrived is the wall clock, and is 0 without Config.Later.
type times struct{ event, arrived int64 }

// recordList is a state.OperatorList without its type.
type recordList struct {
	get   func() erased.Slice
	add   func(v erased.Ref)
	clear func()
}

// Add implements stream.AsyncMap and stream.KeyedAsyncMap.
//
//go:noinline
func Add[A, B any](c *declare.Call, f func(context.Context, A) (B, error)) declare.Stream {
	c.Require(f != nil, "its function")
	s := &spec{in: anycodec.TypeOf[A]()}
	options := c.RecordOptions(s.in.Reflect)
	s.declareList = func(r *state.Registry) recordList {
		l := state.OperatorListIn[A](r, "records", options...)
		return recordList{func() erased.Slice { return erased.SliceOf(l.Get()) }, func(v erased.Ref) { l.Add(*erased.As[A](v)) }, func() { l.Clear() }}
	}
	catching := func(ctx context.Context, v A) (out B, err error) {
		err = stage.CallUser(func() (err error) { out, err = f(ctx, v); return err }, false)
		return out, err
	}
	s.newItem = func(v erased.Ref, at times, catch bool) item {
		r := &typedItem[A, B]{f: f, in: *erased.As[A](v), at: at}
		if catch {
			r.f = catching
		}
		return r
	}
	return s.add(c, erased.Of[B]())
}

type typedItem[A, B any] struct {
	f   func(context.Context, A) (B, error)
	in  A
	out B
	at  times
}

func (r *typedItem[A, B]) Invoke(ctx context.Context) (err error) {
	r.out, err = r.f(ctx, r.in)
	return err
}

func (r *typedItem[A, B]) parts() (in, out erased.Ref, at times) {
	return erased.RefTo(&r.in), erased.RefTo(&r.out), r.at
}
