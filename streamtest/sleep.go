package streamtest

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/operator/async"
)

// Sleep simulates a slow call in the function of a stream.AsyncMap. It waits for d, and returns the
// error of ctx if ctx ends first. Call it on the function's goroutine, with the function's context
// or one derived from it.
//
// A harness runs one call at a time, and a step waits until each call has returned or is in Sleep. A sleeping call is
// in flight: it occupies a slot, holds back watermarks and the end of the input, and is stored in snapshots.
// AdvanceClock wakes it, and also drives timeouts and the waits between attempts. A call that blocks in any other way
// for 10 seconds fails the job. End does not move the clock, and ctx reports no deadline.
//
//	h := streamtest.New(t, func(in stream.Stream[time.Duration]) stream.Stream[string] {
//		return stream.AsyncMap(in, "lookup", func(ctx context.Context, d time.Duration) (string, error) {
//			return d.String(), streamtest.Sleep(ctx, d)
//		})
//	})
//	h.Push(2*time.Second, time.Second)
//	h.AdvanceClock(time.Second)
//	h.Expect() // The second result waits for the first.
//	h.AdvanceClock(time.Second)
//	h.Expect("2s", "1s")
//
// Outside a harness, for example in Run, calls run concurrently and Sleep waits in real time.
func Sleep(ctx context.Context, d time.Duration) error { return async.Sleep(ctx, d) }
