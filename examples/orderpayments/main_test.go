//go:build long

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/internal/strict"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

var sample = options{"testdata/orders.jsonl", "testdata/payments.jsonl"}

func TestOrdersAreJoinedWithTheirPayments(t *testing.T) {
	var out strings.Builder
	jobtest.Run(t, local.Options{Logger: strict.Logger(t), Parallelism: 3}, func(job *stream.Job) { sample.build(job, &out) })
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

func TestBatchModeGivesSameOutput(t *testing.T) {
	jobtest.SameInBatch(t, sample.results)
}

func TestIncompleteLineFailsTheJobWithItsPosition(t *testing.T) {
	for field, line := range map[string]string{"id": `{"order":"at-once","at":"2026-03-01T12:01:00Z"}`, "at": `{"id":1,"order":"at-once"}`} {
		path := filepath.Join(t.TempDir(), "bad.jsonl")
		if err := os.WriteFile(path, []byte("\n\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		o := options{sample.orders, path}
		err := jobtest.Job(t, local.Options{Restart: checkpoint.None{}}, func(job *stream.Job) { o.build(job, new(strings.Builder)) }).Run(t.Context())
		for _, want := range []string{`has no "` + field + `"`, path, "position 2"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error is %v, want %s", line, err, want)
			}
		}
	}
}
