//go:build long && (linux || darwin)

package remote_test

import (
	"context"
	"io"
	"path"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// New workers, of another number, restore from the files that earlier workers have left on the machine.
func TestWorkersRestoreFromTheLocalCopyAndRepairTheStorage(t *testing.T) {
	t.Parallel()
	for _, backend := range []string{"heap", "lsm"} {
		t.Run(backend, func(t *testing.T) {
			f, in := newFixture(t), newFeed(2*notes)
			f.job.LSM, f.job.LSMDir, f.job.LSMMemory = backend == "lsm", t.TempDir(), 1<<20
			f.stopWithNotes(in)
			f.job.Graph.LocalCopyDir = t.TempDir()
			f.job.Checkpoint.Interval, f.job.Checkpoint.Retained = time.Hour, 100

			first := *f
			ctx, cancel := context.WithCancel(f.ctx)
			first.ctx = ctx
			e := first.start()
			e.checkpoint()
			cancel()
			<-e.ended

			dir, m := f.newestCheckpoint()
			for _, file := range m.Files {
				f.must(f.checkpoints.blobs.Put(f.ctx, path.Join(dir, file.Name), func(w io.Writer) error {
					_, err := w.Write(make([]byte, file.Size))
					return err
				}))
			}
			f.job.Parallelism, f.host.JobID = 3, "second"
			e = f.start()
			e.checkpoint()
			e.await("the repair", func() bool { return snapshot.Verify(f.ctx, f.checkpoints.blobs, dir, m) == nil })
			in.release(in.end)
			e.awaitRows("found", notes)
			e.finish()
		})
	}
}
