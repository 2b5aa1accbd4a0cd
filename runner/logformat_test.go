package runner

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/stream"
)

// wantJSONLog checks that every line of a log is an entry in JSON, and that the log contains the parts.
func wantJSONLog(t *testing.T, text string, parts ...string) {
	t.Helper()
	for line := range strings.Lines(text) {
		var entry struct{ Time, Level, Msg string }
		if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.Time == "" || entry.Level == "" || entry.Msg == "" {
			t.Errorf("not an entry in JSON: %s", line)
		}
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("the log lacks %s:\n%s", part, text)
		}
	}
}

func TestJSONLogHasOnlyJSON(t *testing.T) {
	file := filepath.Join(t.TempDir(), "weir.yaml")
	if err := os.WriteFile(file, []byte("log.format: json\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	fails := func(_ context.Context, e *fakeEngine) error {
		e.opts.OnEvent(local.Event{Kind: local.CheckpointCompleted, Checkpoint: 3})
		return errors.New("two\nlines \x1b\x7f\u0085\xff")
	}
	unbuildable := func(*stream.Job) { panic("no job") }
	for _, tc := range []struct {
		args  string
		build func(*stream.Job)
		run   func(context.Context, *fakeEngine) error
		want  []string
	}{
		{"run --log-format json", buildPipe, finish, []string{`"level":"INFO","msg":"finished after`, `"job":"test-job"`}},
		{"run --log-format json --checkpoint-dir " + t.TempDir(), buildPipe, fails, []string{`"level":"ERROR","msg":"the job failed"`, `"error":"two\nlines`, "resumes from checkpoint 3"}},
		{"run --log-format json -q --log-level error", buildPipe, fails, []string{"the job failed"}},
		{"run --log-format json", unbuildable, finish, []string{"the job cannot be built", "no job"}},
		{"run --config " + file, unbuildable, finish, []string{"the job cannot be built"}},
		{"run --log-format json -p 0", buildPipe, finish, []string{"invalid configuration"}},
		{"run --log-format json --rewind", buildPipe, finish, []string{"add -s PATH", "test-job help run"}},
		{"run --unknown --log-format json", buildPipe, finish, []string{"unknown flag"}},
		{"run --unknown --log-format=json", buildPipe, finish, []string{"unknown flag"}},
		{"run --unknown -D log.format=json", buildPipe, finish, []string{"unknown flag"}},
		{"graph --log-format json -Dstate.backend.lsm.memory=1kb", buildPipe, finish, []string{`"level":"WARN"`}},
		{"check --log-format json", buildPipe, finish, []string{"check needs a snapshot"}},
	} {
		maker, _ := fake(tc.run)
		h := newHarness(tc.build, maker)
		h.width = func() int { return 80 }
		h.run(strings.Fields(tc.args))
		wantJSONLog(t, h.err.String(), tc.want...)
	}
}

func TestJSONLogOfProgressAndSignals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h *harness
		maker, _ := fake(func(ctx context.Context, e *fakeEngine) error {
			e.opts.OnEvent(local.Event{Kind: local.Started})
			for range 2 {
				<-time.After(plainEvery + time.Second)
				h.signal <- syscall.SIGTERM
			}
			<-ctx.Done()
			return nil
		})
		h = newHarness(buildPipe, maker)
		h.environ = []string{"WEIR_LOG_FORMAT=json"}
		h.width = func() int { return 80 } // A terminal gets no status line.
		h.run([]string{"run"})
		wantJSONLog(t, h.err.String(), `"msg":"running, in 0`, "stopping without a checkpoint", `exiting immediately"`)
	})
}

//nolint:forbidigo // The test stands for a library that uses package log.
func TestJSONLogIncludesTheDefaultLogs(t *testing.T) {
	logger, output, flags := slog.Default(), log.Writer(), log.Flags()
	reset := func(w io.Writer) {
		slog.SetDefault(logger)
		log.SetOutput(w)
		log.SetFlags(flags)
	}
	defer reset(output)
	run := func(format string) string {
		maker, _ := fake(finish)
		h := newHarness(func(j *stream.Job) {
			log.Print("from a library")
			slog.Debug("hidden")
			slog.Warn("from the job")
			buildPipe(j)
		}, maker)
		h.redirectLogs = redirectDefaultLogs
		h.run([]string{"run", "--log-format", format})
		return h.err.String()
	}
	reset(os.Stderr)
	got := run("json")
	wantJSONLog(t, got, `"level":"INFO","msg":"from a library"`, `"level":"WARN","msg":"from the job"`)
	var own strings.Builder
	log.SetOutput(&own) // A build function may do that too.
	slog.Info("later")
	if !strings.HasSuffix(own.String(), " INFO later\n") {
		t.Errorf("a destination that is set after the start gets %q", &own)
	}
	reset(&own)
	if strings.Contains(got, "hidden") || strings.Contains(run("json"), "from a library") || !strings.Contains(own.String(), "from a library") {
		t.Errorf("the level or the program's own destination has changed:\n%s\n%s", got, &own)
	}
}

func TestOwnJSONLinesInTheLog(t *testing.T) {
	written := func(entry string) string {
		var out strings.Builder
		if _, err := newJSONEntries(&out).Write([]byte(entry + "\n")); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for entry, want := range map[string]string{
		`{"severity": "ERROR","order":17}`: `{"severity": "ERROR","order":17}`,
		"{}\r\n{}":                         "{}\n{}",
		"{\n \"a\": 1\n}":                  `{"a":1}`,
		`{"url":"http://a:secret@b"}`:      `{"url":"http://a:xxxxx@b"}`,
	} {
		if got := written(entry); got != want+"\n" {
			t.Errorf("%q becomes %q, want %q", entry, got, want)
		}
	}
	for _, entry := range []string{"17", "[]", `{"a":`, "{} and text"} {
		wantJSONLog(t, written(entry), `"level":"INFO","msg":`)
	}
}
