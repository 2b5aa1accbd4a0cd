package runner

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

const secretDir = "s3://KEY:hu/sh@bucket/weir?endpoint=https://user:hush@127.0.0.1:1&token=hush"

func wantRedacted(t *testing.T, what, text string) {
	t.Helper()
	if strings.Contains(text, "hush") || strings.Contains(text, "hu/sh") || !strings.Contains(text, "xxxxx") {
		t.Errorf("%s is not redacted:\n%s", what, text)
	}
}

func TestCommandsPrintNoSecrets(t *testing.T) {
	t.Parallel()
	failing, _ := fake(func(context.Context, *fakeEngine) error { return errors.New("cannot open " + secretDir) })
	for _, args := range []string{
		"graph --checkpoint-dir URL", "graph --output json --checkpoint-dir URL", "check -s URL",
		"run --checkpoint-dir URL", "run --output json -D log.format=json --checkpoint-dir URL",
		"run --fresh -s URL", "run URL", "-s URL", "run --checkpoint-interval URL",
	} {
		h := newHarness(buildPipe, failing)
		h.run(strings.Fields(strings.ReplaceAll(args, "URL", secretDir)))
		wantRedacted(t, args, h.out.String()+h.err.String())
	}
}

func TestRunLogsAndReturnsNoSecrets(t *testing.T) {
	t.Parallel()
	cause := errors.New("cannot open " + secretDir)
	failing, _ := fake(func(context.Context, *fakeEngine) error { return cause })
	var log bytes.Buffer
	o := collectOptions([]Option{WithLogger(slog.New(slog.NewTextHandler(&log, nil))), WithRestore(secretDir)})
	err := run(t.Context(), "job", buildPipe, o, failing)
	if !errors.Is(err, cause) {
		t.Fatalf("error %v, want it to wrap the cause", err)
	}
	wantRedacted(t, "the error", err.Error())
	wantRedacted(t, "the log", log.String())
}
