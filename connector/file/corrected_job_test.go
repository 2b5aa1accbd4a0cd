//go:build long

package file_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// upload replaces a file atomically.
func upload(t *testing.T, path, content string) {
	hidden := filepath.Join(filepath.Dir(path), ".upload")
	expect.NoError(t, os.WriteFile(hidden, []byte(content), 0o600))
	expect.NoError(t, os.Rename(hidden, path))
}

// The job retries a corrupt file, which is corrected after the first failure.
func TestRunningJobReadsACorrectedFile(t *testing.T) {
	for _, parallelism := range []int{1, 16} {
		for _, chained := range []bool{false, true} {
			dir, out := writeFiles(t, "1\n", "corrupt\n", "3\n"), collect.NewExactlyOnce[int64]()
			files := file.Source(dir, file.JSONLines[int64](), file.OnUndecodable(func(u file.Undecodable) error {
				upload(t, u.Path, "2\n")
				return u.Err
			}))
			jobtest.Run(t, local.Options{
				Parallelism: parallelism,
				Checkpoint:  checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Millisecond},
				Restart:     checkpoint.FixedDelay{Attempts: 100, Delay: 5 * time.Millisecond},
			}, func(j *stream.Job) {
				if chained {
					stream.To(stream.From(j, "in", hybrid.Then(hybrid.New(files), file.Source(writeFiles(t, ""), file.JSONLines[int64]()))), "out", out)
				} else {
					stream.To(stream.From(j, "in", files), "out", out)
				}
			})
			if got := slices.Sorted(slices.Values(out.Values())); !slices.Equal(got, []int64{1, 2, 3}) {
				t.Errorf("parallelism %d, chained %t: got %v", parallelism, chained, got)
			}
		}
	}
}
