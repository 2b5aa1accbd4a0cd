//go:build long

package async_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// In each case the call for record 1 is in flight at the snapshot and holds back the watermark 5000.
// The sources stay quiet afterwards.
func TestRestorePassesOnTheHeldWatermark(t *testing.T) {
	type split = []jobtest.Item[int64]
	for _, c := range []struct {
		name string
		// sibling is the split of the other subtask, if it has one.
		sibling     split
		idle        time.Duration
		parallelism int
		want        []int64
	}{
		{"sibling without a split", nil, 0, 2, []int64{1}},
		{"sibling without a split, rescaled", nil, 0, 3, []int64{1}},
		{"idle sibling with an old watermark", split{jobtest.WM[int64](5)}, time.Second, 2, []int64{1}},
		{"idle sibling with an old watermark, rescaled", split{jobtest.WM[int64](5)}, time.Second, 1, []int64{1}},
		{"sibling with an old watermark in flight", split{jobtest.R[int64](1, 10), jobtest.WM[int64](5)}, time.Second, 2, []int64{2}},
		{"sibling that is ahead", split{jobtest.WM[int64](6000)}, 0, 2, []int64{1}},
		{"active sibling that is behind", split{jobtest.WM[int64](5)}, 0, 2, nil},
		{"active sibling without a watermark, rescaled", split{}, 0, 1, nil},
	} {
		virtual(t, c.name, func(t *testing.T) {
			quiet, out := jobtest.Hold[int64](jobtest.NewGate()), collect.NewExactlyOnce[int64]()
			splits := []split{{jobtest.R[int64](1, 10), jobtest.WM[int64](5000), quiet}}
			if c.sibling != nil {
				splits = append(splits, append(c.sibling, quiet))
			}
			job := func(f func(context.Context, int64) (int64, error)) func(*stream.Job) {
				return func(j *stream.Job) {
					results := stream.AsyncMap(jobtest.Splits(j, "in", c.idle, splits...), "lookup", f, longTimeout)
					stream.To(stream.AggregateAll(results, "count", window.Tumbling(time.Second), agg.Count[int64](),
						func(_ window.Span, n int64) int64 { return n }), "out", out)
				}
			}
			o := local.Options{Parallelism: 2, Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: 2 * time.Second}}
			r := start(t, o, job(until(nil)))
			elapse(t, 3*time.Second)
			r.Suspend()
			r.finish()
			o.Parallelism = c.parallelism
			start(t, o, job(takes(ms)))
			elapse(t, 5*time.Second)
			if got := out.Values(); !slices.Equal(got, c.want) {
				t.Errorf("the windows count %v, want %v", got, c.want)
			}
		})
	}
}
