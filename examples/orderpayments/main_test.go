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

var sample = options{"testdata/orders.jsonl", "testdata/payments.jsonl"}

func TestOrdersAreJoinedWithTheirPayments(t *testing.T) {
	var out strings.Builder
	build := func(job *stream.Job) { sample.build(job, &out) }
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	if err := runner.Run(t.Context(), "orderpayments", build, runner.WithLogger(logger), runner.WithParallelism(3)); err != nil {
		t.Fatal(err)
	}
	want := []string{
		`{"order":"R&D é","payment":"p5"}` + "\n",
		`{"order":"at-once","payment":"p2"}` + "\n",
		`{"order":"last-moment","payment":"p8"}` + "\n",
		`{"order":"never","payment":null}` + "\n",
		`{"order":"too-early","payment":null}` + "\n",
		`{"order":"too-late","payment":null}` + "\n",
		`{"order":9007199254740993,"payment":3}` + "\n",
		`{"order":9007199254740993,"payment":4}` + "\n",
	}
	if got := slices.Sorted(strings.Lines(out.String())); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIncompleteLineFailsTheJobWithItsPosition(t *testing.T) {
	for field, line := range map[string]string{"id": `{"order":"at-once","at":"2026-03-01T12:01:00Z"}`, "at": `{"id":1,"order":"at-once"}`} {
		path := filepath.Join(t.TempDir(), "bad.jsonl")
		if err := os.WriteFile(path, []byte("\n\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		o := options{sample.orders, path}
		err := runner.Run(t.Context(), "orderpayments", func(job *stream.Job) { o.build(job, new(strings.Builder)) })
		for _, want := range []string{"has no member " + field, path, "position 2"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error is %v, want %s", line, err, want)
			}
		}
	}
}
