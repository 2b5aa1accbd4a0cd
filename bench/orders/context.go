package main

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// totalsWithContext computes the results of the job totals with a window function that has a context.
func totalsWithContext(byCustomer stream.Keyed[string, order]) stream.Stream[int64] {
	return stream.ProcessWindow(byCustomer, "op", window.Tumbling(time.Minute),
		agg.Sum(func(o order) int64 { return o.Amount }), func(*state.Registry) finalTotals { return finalTotals{} })
}

type finalTotals struct{}

func (finalTotals) ProcessWindow(ctx *stream.Ctx[string, int64], f window.Firing, sum int64) error {
	if f.Timing == window.OnTime && ctx.Watermark() >= f.Window.MaxTimestamp() {
		ctx.Emit(sum)
	}
	return nil
}
