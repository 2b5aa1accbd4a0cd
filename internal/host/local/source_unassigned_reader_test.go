//go:build long

package local_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// If windows never fire because an enumerator forgets a reader, the log names the cause, once.
func TestReaderWithoutASplitIsLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		job := jobtest.Job(t, local.Options{Parallelism: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(j *stream.Job) {
			in := stream.From[string](j, "forgotten", &shots{at: func(string) {}}, watermark.Monotonous(func(string) time.Time { return time.Time{} }))
			stream.To(in, "out", collect.New[string]())
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- job.Run(ctx) }()
		for _, c := range []struct {
			after time.Duration
			told  int
		}{{59 * time.Second, 0}, {2 * time.Second, 1}, {time.Minute, 1}} {
			time.Sleep(c.after) //nolint:forbidigo // the virtual clock moves
			if told := strings.Count(log.String(), "holds back event time"); told != c.told {
				t.Errorf("after another %v the warning was logged %d times, want %d:\n%s", c.after, told, c.told, log.String())
			}
		}
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}
