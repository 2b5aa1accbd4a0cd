//go:build long

package local_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// observeJob runs a job whose map "lookup" calls fn, chained between two other operators.
func observeJob(t *testing.T, fn func() error, test func(*testing.T, *observe.Recorder, *local.Job, *streamtest.Source[int])) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		in := streamtest.NewSource[int](t)
		o := local.Options{Parallelism: 1, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: time.Hour}}
		job := jobtest.Job(t, o, func(j *stream.Job) {
			looked := stream.TryMap(in.Stream(j, "in"), func(n int) (int, error) { return n, fn() }, stream.ID("lookup"))
			keyed := stream.KeyBy(stream.Map(looked, func(n int) int { return n }), func(n int) int { return n })
			counts := stream.Aggregate(keyed, "count", window.Tumbling(time.Hour), agg.Count[int](), func(_ int, _ window.Span, n int64) int64 { return n })
			stream.To(counts, "out", collect.New[int64]())
		})
		recorder := observe.NewRecorder(time.Now)
		ctx, cancel := context.WithCancel(observe.NewContext(t.Context(), recorder))
		ended := make(chan error, 1)
		go func() { ended <- job.Run(ctx) }()
		synctest.Wait()
		test(t, recorder, job, in)
		cancel()
		<-ended
	})
}

func TestDiagnosisNamesAnOperatorThatHasNotReturned(t *testing.T) {
	observeJob(t, func() error { <-time.After(15 * time.Second); return nil }, func(t *testing.T, r *observe.Recorder, _ *local.Job, in *streamtest.Source[int]) {
		in.PushAt(time.Now(), 1)
		<-time.After(10 * time.Second)
		if got, want := r.Report().Health.Summary, "At its limit: `lookup` is busy 100 % on subtask 0"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestRecorderSeesAttemptsSnapshotsAndRecords(t *testing.T) {
	var failed atomic.Bool
	failOnce := func() error {
		if failed.Swap(true) {
			return nil
		}
		return errors.New("no such customer")
	}
	observeJob(t, failOnce, func(t *testing.T, r *observe.Recorder, job *local.Job, in *streamtest.Source[int]) {
		in.PushAt(time.Now(), 1)
		<-time.After(time.Minute)
		if a := r.Attempts().Attempts; len(a[len(a)-1].Failures) != 1 || a[0].State != "running" {
			t.Errorf("attempts: %+v", a)
		}
		taps, _ := r.Taps("count:0")
		var seen atomic.Value
		stop, _ := taps[0].Watch(func(record any, _ int64) bool { seen.Store(fmt.Sprint(record)); return true })
		in.PushAt(time.Now(), 42)
		<-time.After(time.Second)
		stop()
		if seen.Load() != "42" {
			t.Errorf("the tap has seen %v", seen.Load())
		}
		if _, err := job.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		s, count := r.Snapshots().Snapshots[0], r.Report().Operators[3]
		if s.State != "completed" || s.Stages[1].Slowest == nil || s.Bytes == 0 || count.StateBytes == nil || *count.StateBytes != s.Bytes {
			t.Errorf("snapshot %+v, operator %+v", s, count)
		}
	})
}

func TestDiagnosisShowsTheFailureOfAnAttemptThatCannotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := streamtest.NewSource[time.Duration](t)
		job := jobtest.Job(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
			delayed := stream.Map(in.Stream(j, "in"), func(d time.Duration) int { <-time.After(d); return 0 })
			failed := stream.TryMap(stream.Rebalance(delayed), func(int) (int, error) {
				<-time.After(2 * time.Second)
				return 0, errors.New("no such customer")
			})
			stream.To(failed, "out", collect.New[int]())
		})
		r, ended := observe.NewRecorder(time.Now), make(chan error, 1)
		go func() { ended <- job.Run(observe.NewContext(t.Context(), r)) }()
		in.Push(0)
		<-time.After(time.Second)
		in.Push(time.Minute) // The first stage is still in this call when the second fails.
		<-time.After(10 * time.Second)
		if h := r.Report().Health; h.Rule != "restarting" || !strings.Contains(h.Summary, "no such customer") {
			t.Errorf("%+v", h)
		}
		<-ended
	})
}
