//go:build long

package reports

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/stream"
)

func requireJSON[T any](t *testing.T, want string, build func(numbers) stream.Stream[T]) {
	t.Helper()
	dir := t.TempDir()
	err := runQuietly(t, func(j *stream.Job) {
		j.Checkpoints(checkpoint.Options{Dir: t.TempDir(), Interval: time.Minute})
		stream.To(build(readNumbers(j, 5)), "out", filesink.New(filesink.Local(dir), filesink.JSONLines[T]()))
	})
	files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil || len(files) != 1 {
		t.Fatalf("got the files %q and %v", files, err)
	}
	if text, err := os.ReadFile(files[0]); err != nil || string(text) != want+"\n" {
		t.Errorf("got %s, %v", text, err)
	}
}

//nolint:errorlint // Programs compare Err with ==, so the operator must not wrap it.
func TestEmbeddedFailureKeepsItsErrorAndItsNeighborsInJSON(t *testing.T) {
	type report struct {
		stream.Failure[int64]
		Same bool
	}
	requireJSON(t, `{"Record":3,"Err":{},"ErrText":"bad number","Same":true}`, func(s numbers) stream.Stream[report] {
		s = failingOperators["TryMap"](s, rejectSevenths, stream.FailuresTo(failedNumbers))
		return stream.Map(stream.SideOutput(s, failedNumbers), func(f stream.Failure[int64]) report { return report{f, f.Err == errBad} })
	})
	type asyncReport struct {
		stream.AsyncFailure[int64]
		Same bool
	}
	requireJSON(t, `{"Record":3,"Err":{},"Attempts":1,"ErrText":"bad number","Same":true}`, func(s numbers) stream.Stream[asyncReport] {
		tag := stream.NewTag[stream.AsyncFailure[int64]]("failed")
		s = stream.AsyncMap(s, "op", func(_ context.Context, n int64) (int64, error) { return n, rejectSevenths(n) }, stream.AsyncFailuresTo(tag))
		return stream.Map(stream.SideOutput(s, tag), func(f stream.AsyncFailure[int64]) asyncReport { return asyncReport{f, f.Err == errBad} })
	})
}
