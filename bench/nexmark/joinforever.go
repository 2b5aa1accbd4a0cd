package main

import (
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// joinForever is an inner join without a bound in time, whose first stream has at most one record
// per key. Records of the second stream stay in state until that record arrives, if it ever does.
func joinForever[A, B, Out any](one stream.Keyed[int64, A], many stream.Keyed[int64, B], join func(A, B) Out) stream.Stream[Out] {
	return stream.CoProcess(stream.Connect(one, many), "join", func(r *state.Registry) *oneToMany[A, B, Out] {
		return &oneToMany[A, B, Out]{state.ValueIn[A](r, "one"), state.ListIn[B](r, "waiting"), join}
	})
}

type oneToMany[A, B, Out any] struct {
	one     state.Value[A]
	waiting state.List[B]
	join    func(A, B) Out
}

func (j *oneToMany[A, B, Out]) ProcessFirst(ctx *stream.Ctx[int64, Out], a A) error {
	for b := range j.waiting.All() {
		ctx.Emit(j.join(a, b))
	}
	if err := j.waiting.Err(); err != nil {
		return err
	}
	if err := j.waiting.Clear(); err != nil {
		return err
	}
	return j.one.Set(a)
}

func (j *oneToMany[A, B, Out]) ProcessSecond(ctx *stream.Ctx[int64, Out], b B) error {
	a, ok, err := j.one.Lookup()
	if err != nil {
		return err
	}
	if !ok {
		return j.waiting.Add(b)
	}
	ctx.Emit(j.join(a, b))
	return nil
}
