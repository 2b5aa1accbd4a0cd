//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// maxBatch is the size of a full batch in buildWindows.
const maxBatch = 5

// buildWindows builds a job with the options of windows, and with retries from state. It reads the folder "in" of dir,
// and writes a folder for each result.
// It reuses tableRow to save compilation: ID is the key, Ref a time in milliseconds, and Cents the result.
func buildWindows(s *stream.Job, dir string) {
	at := func(r tableRow) time.Time { return time.UnixMilli(r.Ref) }
	result := func(key int64, w window.Span, n int64) tableRow { return tableRow{ID: key, Ref: w.Start, Cents: n} }
	write := func(name string, rows stream.Stream[tableRow]) {
		stream.To(rows, name+"-out", filesink.New(filesink.Local(filepath.Join(dir, name)), filesink.JSONLines[tableRow]()))
	}
	files := file.Source(filepath.Join(dir, "in"), file.JSONLines[tableRow](),
		file.Watch(50*time.Millisecond), file.QuietFor(time.Hour))
	in := stream.FromWith(s, "in", files, []stream.Option{stream.Parallelism(1)}, watermark.Monotonous(at))
	byKey := stream.KeyBy(in, tableRow.id)
	count := agg.Count[tableRow]()
	early := stream.Trigger(window.EarlyProcessingTime(10 * time.Millisecond))

	write("running", stream.ProcessWindow(byKey, "running", window.Tumbling(time.Second), count, newRunningCount,
		early, stream.SkipUnchanged(), stream.EmitEmptyWindows(2*time.Second)))

	sessions := stream.Aggregate(byKey, "sessions", window.Session(time.Second), count, result,
		early, stream.SkipUnchanged(), stream.Retract(func(r tableRow) tableRow { r.Deleted = true; return r }))
	together := stream.KeyBy(sessions, func(tableRow) int64 { return 0 })
	write("ended", stream.Aggregate(together, "ended", window.Tumbling(time.Second), count, result,
		stream.LatestBy(tableRow.id), stream.DeleteWhen(func(r tableRow) bool { return r.Deleted })))

	weeks := window.Weeks(time.UTC, time.Monday)
	unchanged := func(_ int64, _ window.Span, r tableRow) tableRow { return r }
	write("first", stream.Aggregate(byKey, "first", weeks, agg.First(at), unchanged))
	write("last", stream.Aggregate(byKey, "last", weeks, agg.Last(at), unchanged))

	write("batched", stream.Apply(byKey, "batched", window.Global(), emitBatch,
		stream.Trigger(window.BatchTrigger(maxBatch, 200*time.Millisecond))))

	write("retried", stream.KeyedAsyncMap(byKey, "retried", failsAtTimes, stream.AsyncRetryLater(time.Hour, 1_000_000),
		stream.AsyncRetry{MaxDelay: 500 * time.Millisecond}))
}

// failsAtTimes fails for a tenth of the keys in four seconds out of five, so that records wait through kills and stops.
func failsAtTimes(_ context.Context, r tableRow) (tableRow, error) {
	if r.ID%10 == 0 && time.Now().Unix()%5 != 0 {
		return r, errors.New("service unavailable")
	}
	return r, nil
}

func emitBatch(_ int64, _ window.Span, batch []tableRow, emit func(tableRow)) error {
	if len(batch) == 0 || len(batch) > maxBatch {
		return fmt.Errorf("a batch has %d records", len(batch))
	}
	for _, r := range batch {
		emit(r)
	}
	return nil
}

// runningCount emits, at the end of each window, the number of records that its key has had so far.
type runningCount struct{ total state.Value[int64] }

func newRunningCount(r *state.Registry) *runningCount {
	return &runningCount{state.ValueIn[int64](r, "total")}
}

func (c *runningCount) ProcessWindow(ctx *stream.Ctx[int64, tableRow], f window.Firing, n int64) error {
	if f.Timing == window.Early {
		return nil
	}
	total, err := c.total.Get()
	if err != nil {
		return err
	}
	ctx.Emit(tableRow{ID: ctx.Key(), Ref: f.Window.Start, Cents: total + n})
	return c.total.Set(total + n)
}
