//go:build long

package reports

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// eachSecond returns an event with the amount 1 for each second from first up to end.
func eachSecond(key string, first, end int64) (all []event) {
	for at := first; at < end; at++ {
		all = append(all, event{key, 1, at})
	}
	return all
}

func readEvents(j *stream.Job, all ...event) events {
	return stream.FromSlice(j, "in", all, inOrder())
}

// runToEnd runs a bounded job as a program does, and returns its results and the warnings in its log.
func runToEnd(t *testing.T, build func(*stream.Job) events, opts ...runner.Option) (results []event, warnings string) {
	t.Helper()
	var log bytes.Buffer
	out := collect.New[event]()
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	opts = append(opts, runner.WithParallelism(1), runner.WithLogger(logger))
	job, err := runner.Start(t.Context(), "test", func(j *stream.Job) { stream.To(build(j), "out", out) }, opts...)
	expect.NoError(t, err)
	expect.NoError(t, job.Wait())
	return out.Values(), strings.ReplaceAll(log.String(), `\"`, `"`)
}

// warningsOf returns the build warnings of a job.
func warningsOf(t *testing.T, build func(*stream.Job)) string {
	t.Helper()
	j := stream.NewJob("test")
	build(j)
	g, err := j.Build()
	expect.NoError(t, err)
	return strings.Join(g.Warnings(), "\n")
}

// wantWarning expects warnings with all the parts, or no warning if all parts are empty.
func wantWarning(t *testing.T, warnings string, parts ...string) {
	t.Helper()
	if strings.Join(parts, "") == "" && warnings != "" {
		t.Errorf("got the warnings %s, want none", warnings)
	}
	for _, part := range parts {
		if !strings.Contains(warnings, part) {
			t.Errorf("the warnings lack %q: %s", part, warnings)
		}
	}
}
