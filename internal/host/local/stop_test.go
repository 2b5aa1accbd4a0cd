//go:build long

package local_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// inVirtualTime runs a parallel subtest in a synctest bubble.
func inVirtualTime(t *testing.T, name string, f func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, f)
	})
}

func elapse(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // the clock is virtual

// blockAt passes records on, but waits for the gate at one, ignoring the job's context.
func blockAt(s stream.Stream[string], at string, g *jobtest.Gate) stream.Stream[string] {
	return stream.Map(s, func(v string) string {
		if v == at {
			g.Wait()
		}
		return v
	}, stream.ID("slow"))
}

// wantStall waits for the end of a job whose stop has just begun to stall.
func wantStall(r *run, timeout time.Duration, parts ...string) {
	r.t.Helper()
	began := time.Now()
	err := r.result()
	if took := time.Since(began); !errors.Is(err, embedded.ErrStopStalled) || took < timeout || took > timeout+4*time.Second {
		r.t.Errorf("after %v the job ended with %v, want a stalled stop after %v", took, err, timeout)
	}
	expect.Error(r.t, err, parts...)
}

func TestBlockedFunctionDoesNotKeepAStoppingJobAlive(t *testing.T) {
	t.Parallel()
	savepoint := func(drain bool) func(*run) {
		return func(r *run) {
			_, err := r.job.SavepointWith(r.ctx, local.SavepointOptions{Dir: r.t.TempDir(), Stop: true, Drain: drain})
			if !errors.Is(err, embedded.ErrStopStalled) {
				r.t.Errorf("the request ended with %v", err)
			}
		}
	}
	for name, c := range map[string]struct {
		stop     func(*run)
		waitsFor string
	}{
		"suspend": {func(r *run) { r.job.Suspend() }, "to acknowledge snapshot 2"},
		"stop":    {savepoint(false), "to acknowledge snapshot 2"},
		"drain":   {savepoint(true), "to process the rest of the input"},
		"cancel":  {func(r *run) { r.cancel() }, "task in/0 to end"},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			var log syncBuffer
			input := jobtest.NewGate()
			stuck := jobtest.NewGate()
			out := collect.NewExactlyOnce[string]()
			build := func(j *stream.Job) {
				in := jobtest.Script(j, "in", script(records("a"), hold(input), records("b"))...)
				stream.To(stream.Process(stream.KeyBy(blockAt(in, "b", stuck), itself), "count", newCounter), "out", out)
			}
			o := local.Options{Storage: mem.New(), Restart: checkpoint.FixedDelay{Attempts: 9, Delay: ms}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
			r := launch(t, checkpoint.Memory, o, build)
			r.reach(input)
			r.checkpoint()
			input.Open()
			synctest.Wait()

			var stopping sync.WaitGroup
			stopping.Go(func() { c.stop(r) })
			wantStall(r, 25*time.Second, c.waitsFor, "has not returned in task in/0", "slow", "last completed checkpoint is kept")
			stopping.Wait()
			if text := log.String(); !strings.Contains(text, `level=WARN msg="the stop is waiting"`) || !strings.Contains(text, c.waitsFor) {
				t.Errorf("the log does not say what the stop waits for:\n%s", text)
			}

			stuck.Open()
			synctest.Wait()
			if s := r.job.Status(); s.Restarts != 0 || s.Failure == "" {
				t.Errorf("after the abort the job is %s after %d restarts", s.State, s.Restarts)
			}
			r = launch(t, checkpoint.Memory, o, build)
			if e := r.wait(local.Started); e.Checkpoint != 1 {
				t.Errorf("the next run restored checkpoint %d", e.Checkpoint)
			}
			r.end()
			want(t, "output", out.Values(), "a=1", "b=1")
		})
	}
}

// hookedSink is an exactly-once sink that calls a hook before each flush and commit.
type hookedSink struct {
	*collect.Sink[string]
	hook func(ctx context.Context, method string)
}

func (s hookedSink) NewWriter(ctx connector.SinkContext) (connector.Writer[string, collect.Committable], error) {
	w, err := s.Sink.NewWriter(ctx)
	return hookedWriter{w, s}, err
}

func (s hookedSink) NewCommitter(ctx connector.CommitterContext) (connector.Committer[collect.Committable], error) {
	c, err := s.Sink.NewCommitter(ctx)
	return hookedCommitter{c, s}, err
}

type hookedWriter struct {
	connector.Writer[string, collect.Committable]
	sink hookedSink
}

func (w hookedWriter) Flush(ctx context.Context) error {
	w.sink.hook(ctx, "Flush")
	return w.Writer.Flush(ctx)
}

type hookedCommitter struct {
	connector.Committer[collect.Committable]
	sink hookedSink
}

func (c hookedCommitter) Commit(ctx context.Context, committables []collect.Committable) error {
	c.sink.hook(ctx, "Commit")
	return c.Committer.Commit(ctx, committables)
}

func TestStalledStopNamesTheSinkAndItsFailure(t *testing.T) {
	t.Parallel()
	for blocked, waitsFor := range map[string]string{"Flush": "task in/0 to acknowledge snapshot 1", "Commit": "sink out to commit"} {
		inVirtualTime(t, blocked, func(t *testing.T) {
			input, stuck := jobtest.NewGate(), jobtest.NewGate()
			defer stuck.Open()
			sink := hookedSink{collect.NewExactlyOnce[string](), func(ctx context.Context, method string) {
				if method == blocked {
					health.NewRetry(ctx, "writing").Failed("broker-7:9092", errors.New("connection refused"))
					stuck.Wait()
				}
			}}
			r := launch(t, checkpoint.Memory, local.Options{StopTimeout: 8 * time.Second}, func(j *stream.Job) {
				stream.To(jobtest.Script(j, "in", script(records("a"), hold(input))...), "out", sink)
			})
			r.reach(input)
			r.job.Suspend()
			wantStall(r, 8*time.Second, waitsFor, "writing in operator out at broker-7:9092 keeps failing: connection refused")
		})
	}
}

func TestStalledStopNamesTheStorage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		input, blobs := jobtest.NewGate(), storagetest.NewFaulty(mem.New())
		blobs.Script(storagetest.Fault{Op: storagetest.PutIfAbsent, Name: "test/chk-*/_metadata", Wait: make(chan struct{})})
		r := launch(t, checkpoint.Memory, local.Options{Storage: blobs}, countJob(collect.New[string](), script(records("a"), hold(input))))
		r.reach(input)
		r.job.Suspend()
		wantStall(r, 25*time.Second, "the storage to write the metadata of snapshot 1")
	})
}

// heartbeat emits a record every 100 ms of processing time once it has seen a record.
type heartbeat struct{ timers state.Timers }

func newHeartbeat(r *state.Registry) *heartbeat { return &heartbeat{state.ProcessingTimers(r)} }

func (h *heartbeat) Process(c *stream.Ctx[string, string], _ string) error {
	return h.timers.Set(c.ProcessingTime().Add(100 * ms))
}

func (h *heartbeat) OnTimer(c *stream.Ctx[string, string], _ time.Time) error {
	c.Emit("beat")
	return h.Process(c, "")
}

func TestBusyTasksDoNotHideWhatBlocksAStop(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "function", func(t *testing.T) {
		input, stuck := jobtest.NewGate(), jobtest.NewGate()
		defer stuck.Open()
		r := launch(t, checkpoint.Memory, local.Options{}, func(j *stream.Job) {
			in := blockAt(jobtest.Script(j, "in", script(records("a"), hold(input), records("b"))...), "b", stuck)
			stream.To(stream.Process(stream.KeyBy(in, itself), "beat", newHeartbeat), "out", collect.New[string]())
		})
		r.reach(input)
		r.checkpoint()
		input.Open()
		synctest.Wait()
		r.job.Suspend()
		wantStall(r, 25*time.Second, "has not returned in task in/0")
	})
	inVirtualTime(t, "enumerator", func(t *testing.T) {
		stuck, out := jobtest.NewGate(), collect.New[string]()
		defer stuck.Open()
		var block atomic.Bool
		source := &shots{first: []int{1}, at: func(method string) {
			if method == "handle" && block.Load() {
				stuck.Wait()
			}
		}}
		r := launch(t, checkpoint.Memory, local.Options{StopTimeout: 5 * time.Second}, func(j *stream.Job) {
			in := stream.From[string](j, "in", source, watermark.Monotonous(func(string) time.Time { return time.Time{} }))
			stream.To(stream.Process(stream.KeyBy(in, itself), "beat", newHeartbeat), "out", out)
		})
		visible(t, out, 1)
		block.Store(true)
		elapse(10 * ms)
		r.job.Suspend()
		wantStall(r, 5*time.Second, "the enumerator of source in")
	})
}

// slowWrites is a storage that takes a given time to write 1 MiB.
type slowWrites struct {
	storage.Blobs
	delay time.Duration
}

func (s slowWrites) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	return s.Blobs.Put(ctx, name, func(w io.Writer) error { return write(slowWriter{w, s.delay}) })
}

type slowWriter struct {
	io.Writer
	delay time.Duration
}

func (w slowWriter) Write(p []byte) (int, error) {
	elapse(w.delay * time.Duration(len(p)) >> 20)
	return w.Writer.Write(p)
}

func TestSlowStopWithProgressCompletes(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "the final snapshot is being written", func(t *testing.T) {
		input := jobtest.NewGate()
		o := local.Options{Storage: slowWrites{mem.New(), 10 * time.Second}, StateBackend: local.Heap}
		keys, random := make([]string, 3500), rand.NewChaCha8([32]byte{})
		for i := range keys {
			key := make([]byte, 1000)
			_, _ = random.Read(key) // never fails
			keys[i] = string(key)
		}
		r := launch(t, checkpoint.Memory, o, countJob(collect.New[string](), script(records(keys...), hold(input))))
		r.reach(input)
		began := time.Now()
		r.suspend()
		if took := time.Since(began); took < 30*time.Second {
			t.Errorf("the stop took only %v", took)
		}
	})
	inVirtualTime(t, "windows are firing", func(t *testing.T) {
		var log syncBuffer
		input, out := jobtest.NewGate(), collect.NewExactlyOnce[string]()
		r := launch(t, checkpoint.Memory, local.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(j *stream.Job) {
			in := jobtest.Script(j, "in", script(records(numbered("k", 5000)...), hold(input))...)
			fired := stream.Aggregate(stream.KeyBy(in, itself), "windows", window.Tumbling(time.Hour), agg.Count[string](),
				func(k string, _ window.Span, _ int64) string {
					elapse(8 * ms)
					return k
				})
			stream.To(fired, "out", out)
		})
		r.reach(input)
		if _, err := r.job.DrainWithSavepoint(r.ctx, t.TempDir()); err != nil {
			t.Error(err)
		}
		r.end()
		if text := log.String(); out.Len() != 5000 || !strings.Contains(text, "task windows/0 to process the rest of the input") {
			t.Errorf("%d windows fired; log:\n%s", out.Len(), text)
		}
	})
}

// The limit applies only to requested stops, and it can be turned off.
func TestSlowCommitIsAwaitedWithoutALimit(t *testing.T) {
	t.Parallel()
	slow := func(out *collect.Sink[string], items []jobtest.Item[string]) func(*stream.Job) {
		return func(j *stream.Job) {
			stream.To(jobtest.Script(j, "in", items...), "out", hookedSink{out, func(_ context.Context, method string) {
				if method == "Commit" {
					elapse(40 * time.Second)
				}
			}})
		}
	}
	inVirtualTime(t, "end of input", func(t *testing.T) {
		out := collect.NewExactlyOnce[string]()
		launch(t, checkpoint.Memory, local.Options{}, slow(out, records("a"))).end()
		want(t, "output", out.Values(), "a")
	})
	inVirtualTime(t, "negative timeout", func(t *testing.T) {
		input, out := jobtest.NewGate(), collect.NewExactlyOnce[string]()
		r := launch(t, checkpoint.Memory, local.Options{StopTimeout: -1}, slow(out, script(records("a"), hold(input))))
		r.reach(input)
		r.suspend()
		want(t, "output", out.Values(), "a")
	})
}
