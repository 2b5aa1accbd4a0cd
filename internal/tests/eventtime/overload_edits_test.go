//go:build long

package eventtime

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The table falls behind, so it gets its truncations in the middle of joined batches.
func TestTruncationsKeepTheirPlaceInJoinedBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sum atomic.Int64
		job := startOverloaded(t, 1, func(j *stream.Job) {
			edits := stream.From(j, "in", datagen.Source(2003, func(i int64) table.Edit[int64, int64] {
				if i%5 == 0 {
					return table.Edit[int64, int64]{Kind: table.Truncate}
				}
				return table.Edit[int64, int64]{Kind: table.Set, Key: i, Value: i}
			}))
			toSlowSink(stream.Map(table.Changes(table.FromEdits(edits, "rows"), "changes"), func(c table.Change[int64, int64]) int64 {
				elapse(t, 100*time.Microsecond)
				if c.New == nil {
					return sum.Add(-*c.Old)
				}
				return sum.Add(*c.New)
			}), func(int) {})
		})
		<-job.done
		if job.err != nil || sum.Load() != 2001+2002 {
			t.Errorf("the rows add up to %d, want those after the last truncation: %v", sum.Load(), job.err)
		}
	})
}
