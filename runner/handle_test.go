//go:build long

package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

var errRefusedWord = errors.New("refused word")

// service is a job that counts words per minute, with its surroundings.
type service struct {
	t    *testing.T
	dir  string
	in   *streamtest.Source[string]
	seen *collect.Sink[string]
	out  *collect.Sink[string]
	// failNext makes the job fail once, at its next record.
	failNext atomic.Bool
}

func newService(t *testing.T) *service {
	return &service{t: t, dir: t.TempDir(), in: streamtest.NewSource[string](t), seen: collect.New[string](), out: collect.NewExactlyOnce[string]()}
}

func (s *service) check(word string) (string, error) {
	if s.failNext.Swap(false) {
		return "", errRefusedWord
	}
	return word, nil
}

func (s *service) build(j *stream.Job) {
	words := stream.TryMap(s.in.Stream(j, "words"), s.check)
	stream.To(words, "seen", s.seen)
	stream.To(stream.Aggregate(stream.KeyBy(words, strings.ToLower), "count", window.Tumbling(time.Minute), agg.Count[string](),
		func(word string, _ window.Span, n int64) string { return fmt.Sprint(word, n) }), "out", s.out)
}

func (s *service) start(opts ...Option) *Handle {
	s.t.Helper()
	h, err := Start(s.t.Context(), "words", s.build, append([]Option{
		WithOption("execution.checkpointing.dir", s.dir), WithOption("execution.checkpointing.interval", "24 h"),
		WithOption("execution.checkpointing.min-pause", "24 h"),
		WithOption("restart-strategy.type", "fixed-delay"), WithOption("restart-strategy.fixed-delay.delay", "10 s"),
		WithOption("restart-strategy.fixed-delay.attempts", "1"),
	}, opts...)...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { <-h.Done() })
	return h
}

// push sends a word and waits until the job has read it.
func (s *service) push(word string) {
	s.t.Helper()
	n := s.seen.Len()
	s.in.PushAt(time.Unix(1, 0), word)
	s.must(s.seen.Wait(s.t.Context(), n+1))
}

func (s *service) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *service) expect(h *Handle, state string, published ...string) {
	s.t.Helper()
	if got := h.Status().State; got != state || !slices.Equal(s.out.Values(), published) {
		s.t.Errorf("the job is %s and has published %v, want %s and %v", got, s.out.Values(), state, published)
	}
}

func TestHandleTakesAJobThroughItsLife(t *testing.T) {
	s := newService(t)
	ctx := t.Context()
	savepoints := t.TempDir()
	h := s.start()
	first, err := h.Checkpoint(ctx) // before the job runs
	s.must(err)
	s.push("a")
	second, err := h.Checkpoint(ctx)
	s.must(err)
	if second <= first || h.Status().LastCheckpoint.ID < first {
		t.Errorf("the checkpoints are %d and %d; the status is %+v", first, second, h.Status())
	}
	h.Cancel()
	if err := h.Wait(); !errors.Is(err, context.Canceled) {
		t.Errorf("after Cancel: %v", err)
	}
	s.expect(h, "canceled")

	h = s.start(WithParallelism(2))
	s.push("a")
	saved, err := h.Savepoint(ctx, savepoints)
	s.must(err)
	s.push("a")
	s.must(h.Stop(ctx))
	s.must(h.Wait())
	s.expect(h, "suspended")

	h = s.start(WithOption("execution.checkpointing.savepoint-dir", savepoints))
	s.push("a")
	stopped, err := h.StopWithSavepoint(ctx, "")
	s.must(err)
	_, err = os.Stat(filepath.Join(stopped, "_metadata"))
	s.must(err)
	s.expect(h, "suspended")

	h = s.start()
	s.push("a")
	_, err = h.DrainWithSavepoint(ctx, savepoints)
	s.must(err)
	s.expect(h, "finished", "a5")
	if n := s.seen.Len(); n != 5 {
		t.Errorf("the job has read %d records, want each of the 5 once", n)
	}

	h = s.start()
	if err := h.WaitRunning(ctx); !errors.Is(err, ErrEnded) || h.Wait() != nil {
		t.Errorf("a finished job: %v, %v", err, h.Wait())
	}

	s.dir = t.TempDir()
	s.in.End()
	s.must(s.start(WithRestore(saved)).Wait())
	if n := s.seen.Len(); n != 8 || !slices.Equal(s.out.Values(), []string{"a5", "a5"}) {
		t.Errorf("from the savepoint, the job has read %d records and published %v", n-5, s.out.Values())
	}
}

func TestHandleOfAJobThatCannotStart(t *testing.T) {
	if h, err := Start(t.Context(), "no name", buildPipe); h != nil || err == nil {
		t.Errorf("an invalid name: %v, %v", h, err)
	}
	s := newService(t)
	h := s.start(WithRestore(filepath.Join(t.TempDir(), "missing")))
	err := h.WaitRunning(t.Context())
	if !errors.Is(err, ErrEnded) || h.Wait() == nil || !errors.Is(err, h.Wait()) {
		t.Errorf("WaitRunning returns %v, and Wait %v", err, h.Wait())
	}
	if _, err := h.Savepoint(t.Context(), t.TempDir()); !errors.Is(err, ErrEnded) {
		t.Errorf("Savepoint returns %v", err)
	}
	if err := h.Stop(t.Context()); !errors.Is(err, h.Wait()) {
		t.Errorf("Stop returns %v", err)
	}
	s.expect(h, "failed")
}

func TestHandleRefusalsLeaveTheJobRunning(t *testing.T) {
	s := newService(t)
	h := s.start()
	if _, err := h.StopWithSavepoint(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "no savepoint directory") {
		t.Errorf("without a directory: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := h.DrainWithSavepoint(ctx, t.TempDir()); !errors.Is(err, context.Canceled) {
		t.Errorf("with a context that has ended: %v", err)
	}
	s.push("a")
	s.expect(h, "running")

	in := streamtest.NewSource[string](t)
	h, err := Start(t.Context(), "plain", func(j *stream.Job) { stream.To(in.Stream(j, "words"), "seen", s.seen) })
	s.must(err)
	if _, err := h.Checkpoint(t.Context()); err == nil || !strings.Contains(err.Error(), "set a checkpoint directory") {
		t.Errorf("without checkpoints: %v", err)
	}
	s.must(h.Stop(t.Context()))
}

// restartingService returns a job that has failed and waits ten seconds for its restart.
func restartingService(t *testing.T) (*service, *Handle) {
	s := newService(t)
	s.dir = checkpoint.Memory
	s.failNext.Store(true)
	s.in.PushAt(time.Unix(1, 0), "a")
	h := s.start()
	synctest.Wait()
	s.expect(h, "restarting")
	return s, h
}

func TestHandleWaitsForARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := restartingService(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := h.Checkpoint(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("before the restart: %v", err)
		}
		_, err := h.Checkpoint(t.Context())
		s.must(err)
		s.must(h.WaitRunning(t.Context()))
		if n := h.Status().Restarts; n != 1 {
			t.Errorf("%d restarts", n)
		}
		s.must(h.Stop(t.Context()))
	})
}

func TestHandleStopsDuringARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := restartingService(t)
		waiting := make(chan error)
		go func() {
			_, err := h.Checkpoint(t.Context())
			waiting <- err
		}()
		synctest.Wait()
		if err := h.Stop(t.Context()); !errors.Is(err, errRefusedWord) || !strings.Contains(err.Error(), "without a final snapshot") {
			t.Errorf("Stop returns %v", err)
		}
		if err := <-waiting; !errors.Is(err, ErrEnded) {
			t.Errorf("Checkpoint returns %v", err)
		}
		s.must(h.Wait())
		s.expect(h, "suspended")
	})
}

func TestHandleStopsBeforeTheJobRuns(t *testing.T) {
	expect.SkipWithoutLocks(t)
	s := newService(t)
	s.must(s.start().Stop(t.Context()))
	h := s.start()
	s.must(h.WaitRunning(t.Context()))
	standby := s.start(WithStandby())
	s.must(standby.Stop(t.Context()))
	s.expect(standby, "suspended")
	s.push("a")
}

func TestHandleWithConcurrentCallers(t *testing.T) {
	for round := range 8 {
		s := newService(t)
		ctx := t.Context()
		savepoints := t.TempDir()
		h := s.start()
		s.push("a")
		var callers sync.WaitGroup
		var stops atomic.Int64
		check := func(err error) {
			if err != nil && !errors.Is(err, ErrEnded) {
				t.Errorf("round %d: %v", round, err)
			}
		}
		for range 3 {
			callers.Go(func() {
				_, err := h.Checkpoint(ctx)
				check(err)
				_, err = h.Savepoint(ctx, savepoints)
				check(err)
			})
			callers.Go(func() {
				_, err := h.StopWithSavepoint(ctx, savepoints)
				check(err)
				if err == nil {
					stops.Add(1)
				}
			})
			callers.Go(func() {
				if round%2 == 1 {
					check(h.Stop(ctx))
				}
				check(h.Wait())
			})
		}
		callers.Wait()
		if n := stops.Load(); n > 1 || n == 0 && round%2 == 0 {
			t.Errorf("round %d: %d stops with a savepoint have succeeded", round, n)
		}
		s.expect(h, "suspended")
		s.in.End()
		s.must(s.start().Wait())
		if got := s.out.Values(); !slices.Equal(got, []string{"a1"}) {
			t.Errorf("round %d: the job has published %v", round, got)
		}
	}
}

func TestHandleWhileARegionRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		other := streamtest.NewSource[string](t)
		h, err := Start(t.Context(), "regions", func(j *stream.Job) {
			stream.To(other.Stream(j, "other"), "unused", collect.New[string]())
			stream.To(stream.TryMap(s.in.Stream(j, "words"), s.check), "seen", s.seen)
		}, WithOption("execution.checkpointing.dir", checkpoint.Memory),
			WithOption("restart-strategy.type", "fixed-delay"), WithOption("restart-strategy.fixed-delay.delay", "10 s"),
			WithOption("restart-strategy.fixed-delay.attempts", "2"))
		s.must(err)
		fail := func() {
			s.failNext.Store(true)
			s.in.Push("a")
			synctest.Wait()
		}
		fail()
		_, err = h.Checkpoint(t.Context())
		s.must(err)
		s.must(s.seen.Wait(t.Context(), 1))
		if status := h.Status(); status.Attempt != 1 || status.Restarts != 1 {
			t.Errorf("the status is %+v", status)
		}
		fail()
		if err := h.Stop(t.Context()); !errors.Is(err, errRefusedWord) {
			t.Errorf("Stop returns %v", err)
		}
		s.must(h.Wait())
	})
}

// The stop arrives after one task of a region has failed, and before the region's other task has ended. Meanwhile
// another region has failed and recovered.
func TestHandleStopsWhileAFailedRegionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t)
		other := streamtest.NewSource[string](t)
		arrived := make(chan struct{})
		release := make(chan struct{})
		block := func(word string) string {
			close(arrived)
			<-release
			return word
		}
		var otherFailed atomic.Bool
		failOnce := func(word string) (string, error) {
			if otherFailed.Swap(true) {
				return word, nil
			}
			return "", errBoom
		}
		recovered := collect.New[string]()
		h, err := Start(t.Context(), "regions", func(j *stream.Job) {
			stream.To(stream.TryMap(other.Stream(j, "other"), failOnce), "recovered", recovered)
			words := stream.TryMap(s.in.Stream(j, "words"), s.check)
			stream.To(stream.Map(stream.Rebalance(words), block), "seen", s.seen)
		}, WithParallelism(2), WithOption("execution.checkpointing.dir", checkpoint.Memory),
			WithOption("restart-strategy.type", "fixed-delay"), WithOption("restart-strategy.fixed-delay.attempts", "2"))
		s.must(err)
		s.in.Push("a")
		<-arrived
		s.failNext.Store(true)
		s.in.Push("b")
		synctest.Wait()
		other.Push("c")
		s.must(recovered.Wait(t.Context(), 1))
		stopped := make(chan error)
		go func() { stopped <- h.Stop(t.Context()) }()
		synctest.Wait()
		close(release)
		if err := <-stopped; !errors.Is(err, errRefusedWord) {
			t.Errorf("Stop returns %v", err)
		}
		s.must(h.Wait())
	})
}

// slowCloser refuses every word, and closes only after release.
type slowCloser struct{ release chan struct{} }

func (slowCloser) Process(*stream.Ctx[stream.NoKey, string], string) error { return errRefusedWord }

func (f slowCloser) Close() error {
	<-f.release
	return nil
}

func TestStopWithoutCheckpointsLogsAFailureThatItOvertakes(t *testing.T) {
	for _, words := range [][]string{nil, {"a"}} {
		synctest.Test(t, func(t *testing.T) {
			s := newService(t)
			f := slowCloser{release: make(chan struct{})}
			var log strings.Builder
			h, err := Start(t.Context(), "plain", func(j *stream.Job) {
				in := stream.Rebalance(s.in.Stream(j, "words"))
				out := stream.ProcessUnkeyed(in, "refuse", func(*state.Registry) slowCloser { return f })
				stream.To(out, "seen", s.seen)
			}, WithParallelism(2), WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
			s.must(err)
			s.in.Push(words...)
			synctest.Wait()
			stopped := make(chan error)
			go func() { stopped <- h.Stop(t.Context()) }()
			synctest.Wait()
			close(f.release)
			s.must(<-stopped)
			for _, text := range []string{"failed before or during the stop", errRefusedWord.Error()} {
				if n := strings.Count(log.String(), text); n != len(words) {
					t.Errorf("after the words %q, the log has %q %d times:\n%s", words, text, n, &log)
				}
			}
		})
	}
}
