//go:build long && (linux || darwin)

package runner

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// linkedKeys keys of 1 kB fill a few tables, which are too few for a compaction.
const linkedKeys = 800

// linkedJob writes each key once. After its first restart, it reads the keys again and again.
type linkedJob struct {
	copiedJob
	dir string
	// While held is true, the next record waits, and sets waiting.
	held, waiting atomic.Bool
	restarted     atomic.Bool
}

type linkedReader struct {
	job   *linkedJob
	value state.Value[[]byte]
}

func (r *linkedReader) Process(_ *stream.Ctx[int64, int64], n int64) error {
	j := r.job
	for j.held.Load() && j.ctx.Err() == nil {
		j.waiting.Store(true)
		<-time.After(time.Millisecond)
	}
	key, want := n%linkedKeys, make([]byte, 1000)
	_, _ = rand.NewChaCha8([32]byte{byte(key), byte(key >> 8)}).Read(want)
	if n < linkedKeys {
		j.processed.Add(1)
		return r.value.Set(want)
	}
	got, err := r.value.Get()
	if err == nil && !bytes.Equal(got, want) {
		j.Errorf("key %d has another value", key)
	}
	j.processed.Add(1)
	return err
}

func (j *linkedJob) run() *Handle {
	build := func(s *stream.Job) {
		numbers := stream.From(s, "numbers", datagen.Source(-1, func(i int64) int64 { return i }, datagen.Rate(20_000)))
		wanted := stream.Filter(numbers, func(n int64) bool { return n < linkedKeys || j.restarted.Load() })
		keyed := stream.KeyBy(wanted, func(n int64) int64 { return n % linkedKeys })
		read := stream.Process(keyed, "read", func(r *state.Registry) *linkedReader {
			return &linkedReader{j, state.ValueIn[[]byte](r, "value")}
		})
		stream.To(read, "out", connector.Discard[int64]())
	}
	h, err := Start(j.ctx, "job", build,
		WithStorage(j.scheme), WithParallelism(1), WithLogger(slog.New(slog.NewTextHandler(j.Output(), nil))),
		WithOption("execution.checkpointing.dir", "test://bucket/weir"),
		WithOption("execution.checkpointing.interval", "1h"),
		WithOption("execution.checkpointing.local-copy-dir", j.dir),
		WithOption("restart-strategy.exponential-delay.initial-backoff", "1ms"),
		WithOption("jobmanager.execution.failover-strategy", "full"),
		WithOption("pipeline.max-parallelism", "2"),
		WithOption("state.backend.type", "lsm"),
		WithOption("state.backend.lsm.memory", "1000"),
		WithOption("state.backend.lsm.dir", j.dir))
	expect.NoError(j.T, err)
	j.Cleanup(func() { <-h.Done() })
	return h
}

func (j *linkedJob) awaitRound() {
	j.Helper()
	goal := j.processed.Load() + linkedKeys
	j.await("all keys", func() bool { return j.processed.Load() >= goal })
}

func (j *linkedJob) wantRestarts(h *Handle, want int) {
	j.Helper()
	if got := h.Status().Restarts; got != want {
		j.Errorf("the job has restarted %d times, want %d", got, want)
	}
}

// linkedFiles returns the files of the copy that are also tables of the database, and their size.
func (j *linkedJob) linkedFiles() (paths []string, size int64) {
	var tables []os.FileInfo
	for _, path := range j.glob("weir-lsm-state-*/*/*.sst") {
		if info, err := os.Stat(path); err == nil {
			tables = append(tables, info)
		}
	}
	for _, path := range j.glob("weir-copy-*/*") {
		info, err := os.Stat(path)
		if err == nil && slices.ContainsFunc(tables, func(table os.FileInfo) bool { return os.SameFile(table, info) }) {
			paths, size = append(paths, path), size+info.Size()
		}
	}
	return paths, size
}

func (j *linkedJob) glob(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(j.dir, pattern))
	expect.NoError(j.T, err)
	return paths
}

// restart returns the next run of the job before that has processed a record. Most of the state must be linked.
func (j *linkedJob) restart() (next *Handle, linked []string) {
	j.Helper()
	j.restarted.Store(true)
	j.held.Store(true)
	j.waiting.Store(false)
	next = j.run()
	j.await("the restore", j.waiting.Load)
	linked, size := j.linkedFiles()
	if size < linkedKeys*1000/2 {
		j.Fatalf("the restart has linked %d bytes of a state of %d kB", size, linkedKeys)
	}
	return next, linked
}

func TestRestartDoesNotCopyTheLocalCopy(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	j := &linkedJob{copiedJob: copiedJob{T: t, ctx: ctx, scheme: &storagetest.Scheme{}}, dir: t.TempDir()}
	h := j.run()
	j.await("all keys", func() bool { return j.processed.Load() == linkedKeys })
	expect.NoError(t, h.Stop(ctx))
	<-h.Done()

	// Damage to the links fails one attempt, and the next reads the originals.
	h, linked := j.restart()
	for _, path := range linked {
		expect.NoError(t, os.Truncate(path, 100))
	}
	j.held.Store(false)
	j.await("the restart", func() bool { return h.Status().Restarts > 0 })
	j.awaitRound()
	j.wantRestarts(h, 1)
	h.Cancel()
	<-h.Done()

	// The copy is whole again, and the job does not notice its deletion.
	h, _ = j.restart()
	for _, folder := range j.glob("weir-copy-*") {
		expect.NoError(t, os.RemoveAll(folder))
	}
	j.held.Store(false)
	j.awaitRound()
	_, err := h.Checkpoint(ctx)
	expect.NoError(t, err)
	j.wantRestarts(h, 0)
}
