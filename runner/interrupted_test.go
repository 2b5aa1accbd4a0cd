//go:build long

package runner

import (
	"context"
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
)

// many records take longer than any test.
const many = 1 << 30

func TestInterruptedBoundedJobReportsNoSuccess(t *testing.T) {
	for _, tc := range []struct {
		records int64
		flags   string
		code    int
		want    string
	}{
		{many, "", exitFailed, "a restart resumes from here\ntest-job: not finished: the job was interrupted before the end of its input"},
		{many, "--runtime-mode BATCH", exitFailed, "its output is incomplete"},
		{many, "-Dexecution.fail-if-interrupted=false", exitDone, "a restart resumes from here"},
		{-1, "", exitDone, "a restart resumes from here"},
		{-1, "-Dexecution.fail-if-interrupted=true", exitDone, "a restart resumes from here"},
	} {
		var h *harness
		terminate := sync.OnceFunc(func() { h.signal <- syscall.SIGTERM })
		h = newHarness(func(j *stream.Job) {
			stream.To(stream.Map(ticks(j, tc.records), func(n int64) int64 { terminate(); return n }), "out", collect.New[int64]())
		}, newEmbedded)
		code := h.run(append(strings.Fields("run -p 1 "+tc.flags), "--checkpoint-dir", t.TempDir()))
		if got := h.err.String(); code != tc.code || !strings.Contains(got, tc.want) || strings.Contains(got, "WARN") {
			t.Errorf("%+v: exit code %d:\n%s", tc, code, got)
		}
	}
}

func TestStopsOfABoundedJob(t *testing.T) {
	ctx, dir := t.Context(), WithOption("execution.checkpointing.dir", t.TempDir())
	out := collect.NewExactlyOnce[int64]()
	start := func(opts ...Option) *Handle {
		seen := collect.New[int64]()
		h, err := Start(ctx, "bounded", func(j *stream.Job) {
			in := ticks(j, many)
			stream.To(in, "seen", seen)
			stream.To(in, "out", out)
		}, append(opts, dir, WithParallelism(1))...)
		expect.NoError(t, err)
		t.Cleanup(func() { <-h.Done() })
		expect.NoError(t, seen.Wait(ctx, 1))
		return h
	}
	h := start()
	if err := h.Stop(ctx); !errors.Is(err, embedded.ErrInterrupted) || !errors.Is(h.Wait(), embedded.ErrInterrupted) || out.Len() == 0 {
		t.Errorf("Stop returned %v and Wait %v, with %d records committed", err, h.Wait(), out.Len())
	}
	if path, err := start().StopWithSavepoint(ctx, t.TempDir()); path == "" || !errors.Is(err, embedded.ErrInterrupted) {
		t.Errorf("StopWithSavepoint returned %q, %v", path, err)
	}

	broken, fail := errors.New("the port is in use"), make(chan struct{})
	h = start(WithService(func(context.Context) error { <-fail; return broken }))
	close(fail)
	if err := h.Wait(); !errors.Is(err, broken) || errors.Is(err, embedded.ErrInterrupted) {
		t.Errorf("after the failure of a service, Wait returned %v", err)
	}

	// A drain declares the input complete.
	_, err := start().DrainWithSavepoint(ctx, t.TempDir())
	expect.NoError(t, err)
	for i, n := range out.Values() {
		if n != int64(i) {
			t.Fatalf("the runs have published %v", out.Values())
		}
	}
}
