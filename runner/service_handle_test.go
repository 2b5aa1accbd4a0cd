//go:build long

package runner

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// buildJoined keeps the concatenation of the words of each key.
func (s *service) buildJoined(j *stream.Job) {
	words := stream.KeyBy(stream.TryMap(s.in.Stream(j, "words"), s.check), strings.ToLower)
	stream.To(stream.Reduce(words, "joined", func(a, b string) string { return a + b }), "out", connector.Discard[string]())
}

// mainWithService runs the job as Main does, and returns the handle of its service and its exit code.
func (s *service) mainWithService(flags ...string) (*Handle, <-chan int) {
	handles, code := make(chan *Handle, 1), make(chan int, 1)
	p := newHarness(s.buildJoined, newEmbedded, WithService(func(ctx context.Context) error {
		handles <- HandleOf(ctx)
		return HandleOf(ctx).Wait()
	}))
	args := append([]string{
		"run", "--checkpoint-dir", s.dir, "--checkpoint-interval", "1s",
		"-Drestart-strategy.type=fixed-delay", "-Drestart-strategy.fixed-delay.delay=10s",
	}, flags...)
	go func() { code <- p.run(args) }()
	return <-handles, code
}

func TestServiceReadsStateThroughARestartAndATakeover(t *testing.T) {
	expect.SkipWithoutLocks(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), newService(t)
		holds := func(h *Handle, want string) {
			t.Helper()
			expect.NoError(t, h.WaitRunning(ctx))
			<-time.After(time.Second)
			current, _, err := Value[string](ctx, h, "joined", "value", "a")
			expect.NoError(t, err)
			committed, err := CommittedValues[string](ctx, h, "joined", "value", "a")
			expect.NoError(t, err)
			if current != want || committed["a"] != want {
				t.Errorf("got %q and %q, want %q", current, committed, want)
			}
		}
		fails := func(h *Handle, want error) {
			t.Helper()
			<-time.After(time.Second)
			_, _, err := Value[string](ctx, h, "joined", "value", "a")
			expect.ErrorIs(t, err, want)
			_, err = CommittedValues[string](ctx, h, "joined", "value", "a")
			expect.ErrorIs(t, err, want)
		}
		first, firstCode := s.mainWithService()
		s.in.Push("a", "A")
		holds(first, "aA")

		s.failNext.Store(true)
		s.in.Push("a")
		fails(first, state.ErrNotReady)
		holds(first, "aAa")

		standby, standbyCode := s.mainWithService("--standby")
		fails(standby, state.ErrNotReady)
		expect.NoError(t, first.Stop(ctx))
		fails(first, ErrEnded)
		holds(standby, "aAa")

		standby.Cancel()
		expect.ErrorIs(t, standby.Wait(), context.Canceled)
		if stopped, canceled := <-firstCode, <-standbyCode; stopped != exitDone || canceled != exitDone {
			t.Errorf("the exit codes are %d after the stop and %d after the cancellation, want 0", stopped, canceled)
		}
	})
}

func TestServiceStopsItsOwnJob(t *testing.T) {
	stopErr := errors.New("the service has not run")
	expect.NoError(t, Run(t.Context(), "words", newService(t).buildJoined, WithService(func(ctx context.Context) error {
		stopErr = HandleOf(ctx).Stop(ctx)
		return nil
	})))
	expect.NoError(t, stopErr)
}

func TestReadOutsideAServiceNamesTheCause(t *testing.T) {
	_, _, err := Value[string](t.Context(), HandleOf(t.Context()), "joined", "value", "a")
	expect.Error(t, err, "the handle is nil", "runner.HandleOf")
}

func TestShippingAServiceToFlinkWarns(t *testing.T) {
	enterJarDir(t)
	h := newHarness(buildPipe, nil, WithService(func(context.Context) error { return nil }))
	code := h.run(strings.Fields("flink jar job.jar --checkpoint-dir /data --binary amd64"))
	wantOutput(t, h, code, exitDone, "runner.WithService has no effect on Flink")
}
