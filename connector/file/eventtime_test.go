//go:build long

package file_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func writeFiles(t *testing.T, contents ...string) string {
	dir := t.TempDir()
	for i, content := range contents {
		if err := os.WriteFile(filepath.Join(dir, string(rune('a'+i))), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// The paths are in the reverse order of the times. Without FollowWallClock the window of the newest file never closes.
func TestWatchedDirectoryAwaitsDiscoveryAndFollowsTheWallClock(t *testing.T) {
	dir := writeFiles(t, "50000\n", "40000\n", "30000\n", "20000\n", "10000\n")
	out := collect.New[int64]()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	ended := make(chan error, 1)
	go func() {
		ended <- runner.Run(ctx, "watch", func(j *stream.Job) {
			times := stream.From(j, "in", file.Source(dir, file.JSONLines[int64](), file.Watch(10*time.Millisecond)),
				watermark.Monotonous(time.UnixMilli).FollowWallClock(50*time.Millisecond))
			stream.To(stream.Aggregate(stream.KeyBy(times, func(int64) int { return 0 }), "count", window.Tumbling(time.Second), agg.Count[int64](),
				func(_ int, w window.Span, _ int64) int64 { return w.Start }), "out", out)
		}, runner.WithParallelism(2))
	}()
	err := out.Wait(ctx, 5)
	cancel()
	cause := <-ended
	if err != nil {
		t.Errorf("windows %v of five: %v; the job ended with %v", out.Values(), err, cause)
	}
}

func TestSkippedRecordsAreLogged(t *testing.T) {
	dir := writeFiles(t, "1\nx\ny\n")
	var log strings.Builder
	err := runner.Run(t.Context(), "skip", func(j *stream.Job) {
		stream.To(stream.From(j, "in", file.Source(dir, file.JSONLines[int64](), file.SkipUndecodable())), "out", collect.New[int64]())
	}, runner.WithParallelism(1), runner.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"records were skipped", "operator=in", "a at position 2", "cause=", "total=2"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
}
