package function

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
)

// Map returns the operator of stream.Map.
//
//go:noinline
func Map[A, B any](f func(A) B) operator.Stateless {
	return mapper(func(b *stage.Rows, from, to int, results *erased.Slice, current *int) {
		in, f := stage.Vals[A](b)[from:to], f
		out := erased.Values[B](*results)[results.Len : results.Len+len(in)]
		for i := range in {
			*current = from + i
			out[i] = f(in[i])
		}
		results.Len += len(in)
	}).operator(erased.Of[B]())
}

// TryMap returns the operator of stream.TryMap.
//
//go:noinline
func TryMap[A, B any](f func(A) (B, error)) operator.Stateless {
	return operator.Stateless{Out: erased.Of[B](), NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		out := stage.OutOf[B](o.Main)
		return func(b *stage.Rows) error {
			in := stage.Vals[A](b)
			return o.EachRecord(b, func(i int) error {
				v, err := f(in[i])
				if err == nil {
					out.Emit(v, b.Times[i])
				}
				return err
			})
		}
	}}
}

// TryFlatMap returns the operator of stream.TryFlatMap.
//
//go:noinline
func TryFlatMap[A, B any](f func(A, func(B)) error) operator.Stateless {
	return operator.Stateless{Out: erased.Of[B](), NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		at := &new(currentTime).millis
		emit := stage.EmitAt[B](o.Main, at)
		return func(b *stage.Rows) error {
			in := stage.Vals[A](b)
			return o.EachRecord(b, func(i int) error {
				*at = b.Times[i]
				return f(in[i], emit)
			})
		}
	}}
}

// Select returns an operator that emits one result for a record or none. f reports whether it has emitted a result.
// The other records have the reason in the operator's balance.
//
//go:noinline
func Select[A, B any](reason health.Reason, f func(A, func(B)) (bool, error)) operator.Stateless {
	return operator.Stateless{Out: erased.Of[B](), NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		at := &new(currentTime).millis
		emit := stage.EmitAt[B](o.Main, at)
		rejected := &rejections{op: o, reason: reason}
		return func(b *stage.Rows) error {
			in := stage.Vals[A](b)
			return rejected.eachRecord(b, func(i int) (bool, error) {
				*at = b.Times[i]
				return f(in[i], emit)
			})
		}
	}}
}

// rejections counts the records that a subtask does not select, once for each batch.
type rejections struct {
	op     *operator.Base
	reason health.Reason
	// tally is nil until the first record, because the operator gets its context after its loop is created.
	tally *stage.Tally
}

func (r *rejections) add(n int) {
	if n == 0 {
		return
	}
	if r.tally == nil {
		r.tally = r.op.Context.Tally(r.reason)
	}
	r.tally.Add(int64(n), nil)
}

// eachRecord is operator.Base.EachRecord for a call that reports whether it has selected its record. A record on which
// the call fails has another reason.
func (r *rejections) eachRecord(b *stage.Rows, call func(i int) (bool, error)) error {
	rejected := 0
	err := r.op.EachRecord(b, func(i int) error {
		selected, err := call(i)
		if !selected && err == nil {
			rejected++
		}
		return err
	})
	r.add(rejected)
	return err
}

// currentTime is the event time of a subtask's current record.
type currentTime struct {
	_      stage.Padding
	millis int64
	_      stage.Padding
}

// FlatMap returns the operator of stream.FlatMap.
//
//go:noinline
func FlatMap[A, B any](f func(A, func(B))) operator.Stateless {
	return operator.Stateless{Out: erased.Of[B](), NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		at := &new(currentTime).millis
		emit := stage.EmitAt[B](o.Main, at)
		return func(b *stage.Rows) error {
			in := stage.Vals[A](b)
			if o.Context.Diverts() {
				return o.EachRecord(b, func(i int) error {
					*at = b.Times[i]
					f(in[i], emit)
					return nil
				})
			}
			o.CountIn(len(in))
			o.EnterUserCode()
			o.Main.BeginInput(b.Origin)
			// Go passes a large argument through a temporary copy, and the processor stalls if it reads that
			// copy at once. Each record is therefore copied one call ahead.
			var even, odd A
			for i := 0; i <= len(in); i += 2 {
				if i < len(in) {
					even = in[i]
				}
				if i > 0 {
					beginRecord(o, b, i-1, at)
					f(odd, emit)
				}
				if i+1 < len(in) {
					odd = in[i+1]
				}
				if i < len(in) {
					beginRecord(o, b, i, at)
					f(even, emit)
				}
			}
			o.LeaveUserCode()
			return o.Main.EndInput()
		}
	}}
}

func beginRecord(o *operator.Base, b *stage.Rows, i int, at *int64) {
	o.Context.Current.Index, *at = i, b.Times[i]
	o.Main.NextInput()
}

// Filter returns the operator of stream.Filter.
//
//go:noinline
func Filter[T any](keep func(T) bool) operator.Stateless {
	return filter{
		keeps: func(v erased.Ref) bool { return keep(*erased.As[T](v)) },
		choose: func(b *stage.Rows, indexes []int32, current *int) (n int) {
			in, keep := stage.Vals[T](b), keep
			for i := range in { // The loop has no branch that depends on a record.
				*current, indexes[n] = i, int32(i)
				if keep(in[i]) {
					n++
				}
			}
			return n
		},
		gather: func(b *stage.Rows, indexes []int32, vals erased.Slice, times []int64) {
			in, out := stage.Vals[T](b), erased.Values[T](vals)[:len(indexes)]
			inTimes, times := b.Times[:len(in)], times[:len(indexes)]
			for to, from := range indexes {
				out[to], times[to] = in[from], inTimes[from]
			}
		},
	}.operator(erased.Of[T]())
}

// filter holds the typed parts of a Filter.
type filter struct {
	keeps func(record erased.Ref) bool
	// choose stores the indexes of the records to keep, and returns their number.
	choose func(b *stage.Rows, indexes []int32, current *int) int
	// gather copies the records with these indexes.
	gather func(b *stage.Rows, indexes []int32, vals erased.Slice, times []int64)
}

func (f filter) operator(records *erased.Type) operator.Stateless {
	return operator.Stateless{Out: records, NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		return (&filterLoop{filter: f, op: o, rejected: rejections{op: o, reason: health.Filtered}}).receive
	}}
}

// filterLoop is a Filter in one subtask.
type filterLoop struct {
	filter
	op       *operator.Base
	vals     erased.Slice
	times    []int64
	kept     stage.Selection
	rejected rejections
}

func (l *filterLoop) receive(b *stage.Rows) error {
	o := l.op
	if o.Context.Diverts() {
		return l.rejected.eachRecord(b, func(i int) (bool, error) {
			kept := l.keeps(b.Val(i))
			if kept {
				o.Main.Emit(b.Val(i), b.Times[i])
			}
			return kept, nil
		})
	}
	o.CountIn(b.Len())
	if n := b.Len(); len(l.kept.Indexes) < n {
		l.kept.Indexes = make([]int32, n)
	}
	o.EnterUserCode()
	n := l.choose(b, l.kept.Indexes, &o.Context.Current.Index)
	o.LeaveUserCode()
	l.rejected.add(b.Len() - n)
	if l.vals.Cap < n { // A filter that keeps few records needs little memory.
		room := min(2*n, len(l.kept.Indexes))
		l.vals, l.times = b.Layout.Records.Make(room), make([]int64, room)
	}
	l.vals.Len = n
	l.gather(b, l.kept.Indexes[:n], l.vals, l.times)
	var origin stage.Origin
	l.kept.From = b.Origin
	if b.Origin != nil {
		origin = &l.kept
	}
	return o.Main.Pass(l.vals, l.times[:n], origin)
}
