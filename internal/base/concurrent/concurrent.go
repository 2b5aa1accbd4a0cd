// Package concurrent overlaps calls that wait for a server or a disk, and has a [Map] that goroutines can share.
//
// No call outlives the function that has started it, and a panic of a call continues on the
// caller's goroutine. With a limit of 1, all calls run in order on the caller's goroutine.
package concurrent

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// Each calls fn for each item, with at most limit calls at once. The first error cancels the
// context of the running calls, prevents further calls, and is the result.
func Each[T any](ctx context.Context, limit int, items []T, fn func(context.Context, T) error) error {
	if limit = min(limit, len(items)); limit <= 1 {
		for _, item := range items {
			if err := fn(ctx, item); err != nil {
				return err
			}
		}
		return nil
	}
	// An errgroup would add a module to every program that imports package stream.
	var (
		next    atomic.Int64
		first   atomic.Pointer[error]
		workers sync.WaitGroup
		panics  relay
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	call := func(item T) (err error) {
		defer panics.catch(&err)
		return fn(ctx, item)
	}
	for range limit {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)) && first.Load() == nil; i = next.Add(1) - 1 {
				if err := call(items[i]); err != nil && first.CompareAndSwap(nil, &err) {
					cancel()
				}
			}
		})
	}
	workers.Wait()
	panics.resume()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// All calls the functions as Each does.
func All(ctx context.Context, limit int, fns ...func(context.Context) error) error {
	return Each(ctx, limit, fns, func(ctx context.Context, fn func(context.Context) error) error { return fn(ctx) })
}

// Window limits the items that InOrder has begun to fetch and has not finished using.
type Window[T any] struct {
	Items int
	// Bytes limits the sum of Size over the items, but always admits two items. Size may be nil.
	Bytes int64
	Size  func(T) int64
}

func (w Window[T]) size(item T) int64 {
	if w.Size == nil {
		return 0
	}
	return w.Size(item)
}

// InOrder calls fetch concurrently, and passes each result and error of fetch to use, in the order of
// the items and on the caller's goroutine. It returns the first error of use.
func InOrder[T, R any](ctx context.Context, w Window[T], items []T, fetch func(context.Context, T) (R, error), use func(T, R, error) error) error {
	if min(w.Items, len(items)) <= 1 {
		return Each(ctx, 1, items, func(ctx context.Context, item T) error {
			result, err := fetch(ctx, item)
			return use(item, result, err)
		})
	}
	type call struct {
		done   chan struct{}
		result R
		err    error
	}
	var (
		panics relay
		calls  []*call
		held   int64
	)
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		for _, c := range calls {
			<-c.done
		}
		panics.resume()
	}()
	for i, item := range items {
		for _, next := range items[i+len(calls) : min(len(items), i+w.Items)] {
			size := w.size(next)
			if len(calls) >= 2 && held+size > w.Bytes {
				break
			}
			c := &call{done: make(chan struct{})}
			calls, held = append(calls, c), held+size
			go func() {
				defer close(c.done)
				defer panics.catch(&c.err)
				c.result, c.err = fetch(ctx, next)
			}()
		}
		<-calls[0].done
		if err := use(item, calls[0].result, calls[0].err); err != nil {
			return err
		}
		calls[0] = nil // The array must not keep the result in memory.
		calls, held = calls[1:], held-w.size(item)
	}
	return nil
}

// relay carries the first panic of several goroutines to the goroutine that waits for them.
type relay struct{ first atomic.Pointer[string] }

func (r *relay) catch(err *error) {
	if value := recover(); value != nil {
		r.first.CompareAndSwap(nil, new(fmt.Sprintf("%v\n\n%s", value, debug.Stack())))
		*err = errors.New("the call has panicked")
	}
}

func (r *relay) resume() {
	if text := r.first.Load(); text != nil {
		panic(*text)
	}
}
