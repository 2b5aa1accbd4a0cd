//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	// wideRate is in records per second.
	wideRate       = 500
	backlogRecords = 120_000
)

// buildCounted builds a job that appends one byte to the file tally for each record that reaches its end. The job
// "wide" has endless input and five shuffles. The job "backlog" assigns event time, and counts in windows.
func buildCounted(s *stream.Job, name, tally string) {
	numbered := func(i int64) row { return row{i} }
	var counts stream.Stream[row]
	if name == "wide" {
		rows := stream.From(s, "in", datagen.Source(-1, numbered, datagen.Rate(wideRate)))
		for i := range int64(5) {
			keyed := stream.KeyBy(rows, func(r row) int64 { return r.ID%6000 + i })
			rows = stream.Reduce(keyed, fmt.Sprint("step-", i), func(_, r row) row { return r })
		}
		counts = stream.Map(rows, func(row) row { return row{1} })
	} else {
		inOrder := watermark.Monotonous(func(r row) time.Time { return time.UnixMilli(r.ID) })
		rows := stream.AssignEventTime(stream.From(s, "in", datagen.Source(backlogRecords, numbered)), "time", inOrder)
		counts = stream.Aggregate(stream.KeyBy(rows, func(r row) int64 { return r.ID % 7 }), "count",
			window.Tumbling(100*time.Millisecond), agg.Count[row](),
			func(_ int64, _ window.Span, n int64) row { return row{n} })
	}
	stream.To(counts, "out", funcsink.New(func(_ context.Context, counts []row) error {
		var n int64
		for _, count := range counts {
			n += count.ID
		}
		f, err := os.OpenFile(tally, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(make([]byte, n))
		return errors.Join(err, f.Close())
	}))
}
