package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func TestSessionsArePrintedAsJSONLines(t *testing.T) {
	want := []string{
		`{"user":"ann","start":"2026-03-01T12:00:00Z","end":"2026-03-01T13:00:30Z","clicks":3}`,
		`{"user":"ann","start":"2026-03-01T14:00:00Z","end":"2026-03-01T14:30:00Z","clicks":1}`,
		`{"user":"ben","start":"2026-03-01T12:10:00Z","end":"2026-03-01T12:40:00Z","clicks":1}`,
		`{"user":"ben","start":"2026-03-01T12:40:00.001Z","end":"2026-03-01T13:10:00.001Z","clicks":1}`,
		`{"user":"eve","start":"2026-03-01T12:31:30Z","end":"2026-03-01T13:01:30Z","clicks":1}`,
	}
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	for _, mode := range []stream.RuntimeMode{stream.Streaming, stream.Batch} {
		o := options{input: "testdata/clicks.jsonl"}
		var out strings.Builder
		build := func(job *stream.Job) {
			job.RuntimeMode(mode)
			o.build(job, &out)
		}
		if err := runner.Run(t.Context(), "sessions", build, runner.WithLogger(logger), runner.WithParallelism(2)); err != nil {
			t.Fatal(err)
		}
		got := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", mode, got, want)
		}
	}
}

func TestIncompleteLineFailsTheJobWithItsPosition(t *testing.T) {
	for field, line := range map[string]string{"user": `{"at":"2026-03-01T12:01:00Z"}`, "at": `{"user":"ann"}`} {
		path := filepath.Join(t.TempDir(), "bad.jsonl")
		if err := os.WriteFile(path, []byte("\n\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		o := options{path}
		err := runner.Run(t.Context(), "sessions", func(job *stream.Job) { o.build(job, new(strings.Builder)) })
		for _, want := range []string{"has no member " + field, path, "position 2"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error is %v, want %s", line, err, want)
			}
		}
	}
}
