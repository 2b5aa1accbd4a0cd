//go:build long

package filesink

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// The job fails once while its files are open, long after retention has deleted the checkpoints in
// which they began.
func TestJobRestartsWithOpenFiles(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		const records = 2000
		out := newOutput(t)
		var failed atomic.Bool
		options := local.Options{
			Parallelism: 2, Restart: checkpoint.FixedDelay{Attempts: 1, Delay: time.Millisecond},
			Checkpoint: checkpoint.Options{Interval: 5 * time.Millisecond, Dir: checkpoint.Memory, Retained: 1},
		}
		jobtest.Run(t, options, func(job *stream.Job) {
			numbers := stream.From(job, "numbers", datagen.Source(records, func(i int64) int64 { return i }, datagen.Rate(4000)))
			stream.To(stream.TryMap(numbers, func(n int64) (int64, error) {
				if n == records/4 && !failed.Swap(true) {
					return 0, errors.New("planned failure")
				}
				return n, nil
			}), "files", New(out.to, JSONLines[int64](), RollAge(time.Hour), Compressed(Zstd)))
		})
		got := read(t, source(out, file.JSONLines[int64]()))
		slices.Sort(got)
		if len(got) != records || len(slices.Compact(got)) != records || got[0] != 0 || got[records-1] != records-1 {
			t.Errorf("got %d records in %s", len(got), strings.Join(out.names(false), ", "))
		}
		out.wantNothingStaged()
	})
}

func TestJobKeepsUpWithManyFoldersOnASlowStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, _ := distantOutput(t)
		visible := func() (lines int64) {
			for _, content := range out.files(false) {
				lines += int64(strings.Count(content, "\n"))
			}
			return lines
		}
		names := countries(41)
		options := local.Options{Parallelism: 2, Checkpoint: checkpoint.Options{Interval: 10 * time.Second, Dir: checkpoint.Memory}}
		job := jobtest.Job(t, options, func(job *stream.Job) {
			lines := datagen.Source(-1, func(i int64) string { return names[i%41] }, datagen.Rate(100))
			stream.To(stream.From(job, "lines", lines), "files", byCountry(out))
		})
		done := make(chan error)
		go func() { done <- job.Run(t.Context()) }()
		<-time.After(time.Minute)
		written := job.Status().RecordsOut
		<-time.After(12 * time.Second)
		if got := visible(); written < 5000 || got < written {
			t.Errorf("%d of the first %d records are visible after the next checkpoint", got, written)
		}
		job.Suspend()
		if err := <-done; err != nil || visible() != job.Status().RecordsOut {
			t.Errorf("%d of %d records are visible after the stop: %v", visible(), job.Status().RecordsOut, err)
		}
	})
}
