package worker

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestAFinalSnapshotWaitsForALargeCheckpointThatProgresses(t *testing.T) {
	complete := func(f *taskFiles) { f.uploads.Complete(1) }
	for name, c := range map[string]struct {
		// The subtask uploads size bytes at once. Another subtask then uploads for 10 s, and end follows.
		size int
		end  func(*taskFiles)
		want time.Duration
	}{
		"completed":     {minAwaitedBytes, complete, 10 * time.Second},
		"aborted":       {minAwaitedBytes, func(f *taskFiles) { f.abort(1) }, 10 * time.Second},
		"final aborted": {minAwaitedBytes, func(f *taskFiles) { f.abort(2) }, 10 * time.Second},
		"stalled":       {minAwaitedBytes, func(*taskFiles) {}, 10*time.Second + maxUploadPause},
		"small":         {minAwaitedBytes - 1, complete, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &Worker{files: map[stage.TaskID]*taskFiles{}}
			begin := func(subtask int) (*taskFiles, *snapshot.Upload) {
				writer := snapshot.Writer{Lineage: "lineage", Attempt: 1, Stage: "op", Subtask: subtask}
				f := &taskFiles{uploads: snapshot.NewUploads(writer, nil)}
				w.files[stage.TaskID{Stage: "op", Subtask: subtask}] = f
				return f, f.uploads.Begin(1, mem.New(), "job/chk-1", true)
			}
			put := func(up *snapshot.Upload, size int) {
				_, err := up.Put(t.Context(), func(w io.Writer) error {
					_, err := w.Write(make([]byte, size))
					return err
				})
				expect.NoError(t, err)
			}
			own, up := begin(0)
			_, slow := begin(1)
			put(up, c.size)
			up.Done()
			var others sync.WaitGroup
			defer others.Wait()
			others.Go(func() {
				for range 10 {
					<-time.After(time.Second)
					put(slow, 1)
				}
				c.end(own)
			})
			began := time.Now()
			w.awaitEarlierUploads(t.Context(), own, 2)
			if got := time.Since(began); got < c.want || got > c.want+uploadPoll {
				t.Errorf("%s: waited %v, want %v", name, got, c.want)
			}
		})
	}
}
