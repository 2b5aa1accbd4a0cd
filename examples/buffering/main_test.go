package main

import (
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// run runs the job with the checkpoint directory dir and returns what it emitted.
func run(t *testing.T, o options, dir string, opts ...runner.Option) []string {
	t.Helper()
	out := collect.New[group]()
	build := func(job *stream.Job) { stream.To(o.groups(job), "out", out) }
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	opts = append(opts, runner.WithLogger(logger), runner.WithOption("execution.checkpointing.dir", dir))
	if err := runner.Run(t.Context(), "buffering", build, opts...); err != nil {
		t.Fatal(err)
	}
	var groups []string
	for _, g := range out.Values() {
		groups = append(groups, g.String())
	}
	return groups
}

func check(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestThreeAreEmittedTogether(t *testing.T) {
	check(t, run(t, options{events: 9, count: 3}, t.TempDir()),
		"[event1,event2,event3]", "[event4,event5,event6]", "[event7,event8,event9]")
}

func TestBufferedRecordsSurviveAStop(t *testing.T) {
	dir := t.TempDir()
	check(t, run(t, options{events: 10, count: 3}, dir),
		"[event1,event2,event3]", "[event4,event5,event6]", "[event7,event8,event9]")
	final, err := filepath.Glob(filepath.Join(dir, "buffering", "chk-*"))
	if err != nil || len(final) == 0 {
		t.Fatalf("no final snapshot: %v, %v", final, err)
	}
	restore := runner.WithRestore(final[len(final)-1])
	check(t, run(t, options{events: 12, count: 3}, dir, restore), "[event10,event11,event12]")
}

func TestAlarmAfterValuesAboveAThreshold(t *testing.T) {
	check(t, run(t, options{events: 9, count: 2, threshold: 5}, t.TempDir()), "[event6,event7]", "[event8,event9]")
}
