//go:build long

package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/goldenlist"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// copiedJob is a job with a local copy, which fails if its state is wrong.
type copiedJob struct {
	*testing.T
	ctx     context.Context
	backend string
	scheme  *storagetest.Scheme
	blobs   *storagetest.Faulty
	// processed counts the records of all attempts, and fail makes the next one fail.
	processed atomic.Int64
	fail      atomic.Bool
}

const copiedKeys = 100

type lastNumber struct {
	job  *copiedJob
	last state.Value[int64]
}

func (l *lastNumber) Process(_ *stream.Ctx[int64, int64], n int64) error {
	if l.job.fail.Swap(false) {
		return errors.New("a passing error")
	}
	if last, err := l.last.Get(); err != nil || last != max(n-copiedKeys, 0) {
		l.job.Errorf("record %d follows %d; error: %v", n, last, err)
	}
	l.job.processed.Add(1)
	return l.last.Set(n)
}

func withCopiedJobs(t *testing.T, test func(*copiedJob)) {
	t.Parallel()
	for _, backend := range []string{"heap", "lsm"} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			j := &copiedJob{T: t, ctx: ctx, backend: backend}
			j.scheme = &storagetest.Scheme{Wrap: func(b storage.Blobs) storage.Blobs { return storagetest.NewFaulty(b) }}
			j.blobs = j.scheme.Bucket("bucket").(*storagetest.Faulty)
			test(j)
		})
	}
}

// build adds a second region, so that a failure restarts only the first.
func (j *copiedJob) build(s *stream.Job) {
	numbers := func(id string) stream.Stream[int64] {
		source := datagen.Source(-1, func(i int64) int64 { return i }, datagen.Rate(2000))
		return stream.From(s, id, source, watermark.Monotonous(time.UnixMilli))
	}
	keyed := stream.KeyBy(numbers("numbers"), func(n int64) int64 { return n % copiedKeys })
	checked := stream.Process(keyed, "last", func(r *state.Registry) *lastNumber {
		return &lastNumber{j, state.ValueIn[int64](r, "last")}
	})
	stream.To(checked, "out", connector.Discard[int64]())
	stream.To(numbers("others"), "nowhere", connector.Discard[int64]())
}

func (j *copiedJob) start(dir string, more ...Option) *Handle {
	h, err := Start(j.ctx, "job", j.build, append([]Option{
		WithStorage(j.scheme), WithParallelism(1), WithLogger(slog.New(slog.NewTextHandler(j.Output(), nil))),
		WithOption("execution.checkpointing.dir", "test://bucket/weir"),
		WithOption("execution.checkpointing.interval", "1h"),
		WithOption("execution.checkpointing.local-copy-dir", dir),
		WithOption("restart-strategy.exponential-delay.initial-backoff", "1ms"),
		WithOption("pipeline.max-parallelism", "2"),
		WithOption("state.backend.type", j.backend),
		WithOption("state.backend.lsm.memory", "1000"),
		WithOption("state.backend.lsm.dir", dir),
	}, more...)...)
	expect.NoError(j.T, err)
	j.Cleanup(func() { <-h.Done() })
	return h
}

func (j *copiedJob) await(what string, done func() bool) {
	j.Helper()
	for !done() {
		if !backoff.Sleep(j.ctx, 5*time.Millisecond) {
			j.Fatal("timed out waiting for", what)
		}
	}
}

func (j *copiedJob) awaitAllKeys() {
	j.Helper()
	goal := j.processed.Load() + copiedKeys
	j.await("records", func() bool { return j.processed.Load() >= goal })
}

func (j *copiedJob) checkpoint(h *Handle) (dir string, m *snapshot.Metadata) {
	j.Helper()
	j.awaitAllKeys()
	id, err := h.Checkpoint(j.ctx)
	expect.NoError(j.T, err)
	dir = snapshot.CheckpointDir("weir/job", id)
	m, err = snapshot.Load(j.ctx, j.blobs, dir)
	expect.NoError(j.T, err)
	return dir, m
}

// holdReads blocks all reads of data files until release is called.
func (j *copiedJob) holdReads() (release func()) {
	wait := make(chan struct{})
	for _, name := range []string{"weir/job/chk-*/*", "weir/job/shared/*"} {
		j.blobs.Script(storagetest.Fault{Op: storagetest.GetRange, Name: name, Times: -1, Wait: wait})
	}
	return func() { close(wait) }
}

func (j *copiedJob) corrupt(dir string, m *snapshot.Metadata) {
	for _, f := range m.Files {
		expect.NoError(j.T, j.blobs.Corrupt(path.Join(dir, f.Name), func(b []byte) []byte { return make([]byte, len(b)) }))
	}
}

func TestRestartsReadTheLocalCopyAndRepairTheStorage(t *testing.T) {
	withCopiedJobs(t, func(j *copiedJob) {
		local, release := j.TempDir(), j.holdReads()
		var dir string
		var m *snapshot.Metadata
		for _, failover := range []string{"region", "full"} {
			h := j.start(local, WithOption("jobmanager.execution.failover-strategy", failover))
			dir, m = j.checkpoint(h)
			j.fail.Store(true)
			j.await("the restart", func() bool { return h.Status().Restarts == 1 })
			j.awaitAllKeys()
			h.Cancel()
			<-h.Done()
		}
		j.corrupt(dir, m)
		j.checkpoint(j.start(local))
		release()
		j.await("the repair", func() bool { return snapshot.Verify(j.ctx, j.blobs, dir, m) == nil })
	})
}

// prober returns a function that waits for an answer of the process's HTTP server.
func (j *copiedJob) prober(h *Handle) func(path string, code int, text string) {
	return func(path string, code int, text string) {
		j.Helper()
		j.await(fmt.Sprintln(path, code, text), func() bool {
			got, body := get(j.T, h.x.api.url()+path)
			return got == code && strings.Contains(body, text)
		})
	}
}

func TestARefusalFailsOnlyTheProbeThatAsksForIt(t *testing.T) {
	withCopiedJobs(t, func(j *copiedJob) {
		j.checkpoint(j.start(j.TempDir(), WithStandby()))
		answers := j.prober(j.start(j.TempDir(), WithStandby(), WithHTTP("127.0.0.1:0"), WithOption("http.token", "a-token-for-the-tests"),
			WithOption("pipeline.max-parallelism", "3")))
		answers("/readyz?standby=true&warm=true&compatible=true", 503, "max parallelism is set to 3")
		answers("/readyz?standby=true&warm=true", 200, "standing by")
		answers("/readyz?compatible=true", 503, "standing by\nthis standby would fail if it took over")
	})
}

func TestAWarmStandbyTakesOverFromItsCopy(t *testing.T) {
	withCopiedJobs(t, func(j *copiedJob) {
		leader := j.start(j.TempDir(), WithStandby())
		dir, m := j.checkpoint(leader)
		release, registry := j.holdReads(), prometheus.NewRegistry()
		standby := j.start(j.TempDir(), WithStandby(), WithHTTP("127.0.0.1:0"), WithOption("http.token", "a-token-for-the-tests"), WithRegisterer(registry))
		answers := j.prober(standby)
		answers("/readyz?standby=true&warm=true", 503, "standing by\nthe local copy is not warm: it lacks")
		answers("/readyz?standby=true", 200, "standing by")
		release()
		answers("/readyz?warm=true", 200, "standing by")
		answers("/readyz?compatible=true", 200, "standing by")
		answers("/readyz", 503, "standing by")
		answers("/metrics", 200, `weir_standby_lag_bytes{job="job",weir_job="job"} 0`)
		for _, line := range goldenlist.Lines(j.T, "standby-metrics.txt") {
			if !slices.ContainsFunc(seriesOf(j.T, registry), func(s []string) bool { return matches(s, strings.Fields(line)) }) {
				j.Errorf("the standby does not export %s", line)
			}
		}
		j.corrupt(dir, m) // Only the copy can now restore the job.
		leader.Cancel()
		answers("/readyz?warm=true", 200, "running")
		j.awaitAllKeys()
	})
}
