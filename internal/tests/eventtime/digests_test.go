//go:build long

package eventtime

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/stream"
)

// slowFiles takes a second to open a file.
type slowFiles struct{ file.Storage }

func (s slowFiles) Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error) {
	<-time.After(time.Second)
	return s.Storage.Open(ctx, path, offset)
}

// The 100 readers are faster than the digests. A file that is touched before it has a digest would end the next run.
func TestScheduledRunLeavesNoFileWithoutADigest(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		const count = 1000
		dir := f.TempDir()
		for n := range int64(count) {
			f.export(dir, n)
		}
		build := func(j *stream.Job) stream.Stream[int64] {
			return stream.From(j, "in", watched(dir, file.In(slowFiles{file.Local()})))
		}
		f.scheduledRun(100, build)
		paths, err := filepath.Glob(filepath.Join(dir, "*"))
		f.must(err)
		for _, path := range paths {
			f.must(os.Chtimes(path, time.Now(), time.Now()))
		}
		f.wantCount(count, f.scheduledRun(100, build))
	})
}
