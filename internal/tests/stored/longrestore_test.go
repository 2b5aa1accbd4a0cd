//go:build long

package stored

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// slowLink delays each read of a data file.
type slowLink struct {
	storage.Blobs
	delay *atomic.Int64
}

func (l slowLink) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	return storagetest.Slow{Blobs: l.Blobs, Latency: time.Duration(l.delay.Load())}.GetRange(ctx, name, off, n)
}

// longRestore is a stopped job with 300 keys in one key group and a checkpoint timeout of 3 s. It runs in virtual time.
type longRestore struct {
	*testing.T
	opts      []runner.Option
	records   []int64
	log       strings.Builder
	readDelay atomic.Int64
	// converted counts the migrated values, and convertedAtSink is that count when a second pipeline began to write.
	converted, convertedAtSink atomic.Int64
	// second ends that pipeline. By default its sink has transactions.
	second func(stream.Stream[string])
}

const longRestoreKeys = 300

func withLongRestore(t *testing.T, test func(*longRestore)) {
	for _, backend := range []string{"heap", "lsm"} {
		t.Run(backend, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &longRestore{T: t}
				r.second = func(s stream.Stream[string]) { stream.To(s, "transactions", collect.NewExactlyOnce[string]()) }
				r.opts = inDirectory("test://bucket", []runner.Option{
					runner.WithStorage(&storagetest.Scheme{Wrap: func(b storage.Blobs) storage.Blobs {
						return slowLink{b,
							&r.readDelay}
					}}),
					runner.WithOption("state.backend.type", backend), runner.WithOption("state.backend.lsm.dir", t.TempDir()),
					runner.WithOption("execution.checkpointing.interval",
						"200ms"), runner.WithOption("execution.checkpointing.timeout", "3s"),
					runner.WithOption("pipeline.max-parallelism", "1"), runner.WithLogger(slog.New(slog.NewTextHandler(&r.log, nil))),
				})
				for key := range int64(longRestoreKeys) {
					r.records = append(r.records, 1000*key)
				}
				deployProcess(t, "test://bucket", updating(func(c *charge, _ int64) string { c.Currency = "EUR"; return "" }),
					r.records, r.opts...)
				test(r)
			})
		})
	}
}

// start restores the job with a migration that takes a time for each key.
func (r *longRestore) start(perKey time.Duration) *runner.Handle {
	migrated := updating(func(o *owned, _ int64) string { return o.Name }, state.Migrate(func(c charge) (owned, error) {
		backoff.Sleep(r.Context(), perKey)
		r.converted.Add(1)
		return owned{Name: string(c.Currency)}, nil
	}))
	h, err := runner.Start(r.Context(), "test", func(j *stream.Job) {
		scripted(processing(migrated), r.records, jobtest.NewGate(), collect.New[string]())(j)
		r.second(stream.Map(jobtest.Script(j, "second", jobtest.R[int64](0, 0)), func(int64) string {
			r.convertedAtSink.Store(r.converted.Load())
			return ""
		}))
	}, r.opts...)
	expect.NoError(r.T, err)
	expect.NoError(r.T, h.WaitRunning(r.Context()))
	return h
}

func TestRestoreOutlastsTheTimeout(t *testing.T) {
	withLongRestore(t, func(r *longRestore) {
		r.readDelay.Store(int64(2500 * time.Millisecond))
		h := r.start(100 * time.Millisecond)
		_, err := h.StopWithSavepoint(r.Context(), "test://bucket/savepoints")
		expect.NoError(r.T, err)
		expect.NoError(r.T, h.Wait())
		wantParts(r.T, r.log.String(), "reading the snapshot, ", "loading the state, ")
	})
}

func TestNoTransactionBeginsDuringARestore(t *testing.T) {
	withLongRestore(t, func(r *longRestore) {
		h := r.start(100 * time.Millisecond)
		backoff.Sleep(r.Context(), 32*time.Second)
		expect.NoError(r.T, h.Stop(r.Context()))
		if n := r.convertedAtSink.Load(); n != longRestoreKeys {
			r.Errorf("the sink got its record after %d of %d keys", n, longRestoreKeys)
		}
	})
}

func TestSinksWithoutTransactionsDoNotWaitForARestore(t *testing.T) {
	withLongRestore(t, func(r *longRestore) {
		r.second = func(s stream.Stream[string]) {
			stream.To(s, "archive", filesink.New(filesink.Local(r.TempDir()), filesink.Lines()))
			publish := func(ctx context.Context, b *writeahead.Batch[string]) error {
				return b.Records(ctx, func(string, int64) error { return nil })
			}
			stream.To(s, "log", writeahead.Idempotent(codec.String(), publish))
		}
		r.convertedAtSink.Store(longRestoreKeys)
		h := r.start(100 * time.Millisecond)
		backoff.Sleep(r.Context(), 32*time.Second)
		expect.NoError(r.T, h.Stop(r.Context()))
		if n := r.convertedAtSink.Load(); n > 0 {
			r.Errorf("the sinks got their record after %d keys", n)
		}
	})
}

// move takes a savepoint, and makes later starts restore it into another checkpoint directory by their last option.
func (r *longRestore) move() (savepoint string) {
	unchanged := processing(updating(func(*charge, int64) string { return "" }))
	build := scripted(unchanged, r.records, jobtest.NewGate(), collect.New[string]())
	h := must(runner.Start(r.Context(), "test", build, r.opts...))
	savepoint = must(h.StopWithSavepoint(r.Context(), r.TempDir()))
	r.opts = append(r.opts, runner.WithOption("execution.checkpointing.dir", "test://bucket/moved"),
		runner.WithRestore(savepoint))
	return savepoint
}

// A service that fails stops the job as a signal does.
func TestOtherStopsAbandonTheRestoreOfASavepoint(t *testing.T) {
	withLongRestore(t, func(r *longRestore) {
		r.move()
		r.opts = append(r.opts, runner.WithService(func(ctx context.Context) error {
			backoff.Sleep(ctx, time.Second)
			return errors.New("planned failure")
		}))
		expect.Error(r.T, r.start(time.Second).Wait(), "planned failure")
		if n := r.converted.Load(); n > 5 {
			r.Errorf("the restore has continued for %d keys", n)
		}
		wantParts(r.T, r.log.String(), "keep the snapshot that the job was restoring")
	})
}

// A program moves a job to another checkpoint directory: it starts from a savepoint, stops, and removes the savepoint.
// The restore outlasts the stop timeout. A start that was cancelled leaves the next one with the same savepoint.
func TestStopWaitsForTheRestoreOfASavepoint(t *testing.T) {
	for _, cancelsFirst := range []bool{false, true} {
		withLongRestore(t, func(r *longRestore) {
			savepoint := r.move()
			if cancelsFirst {
				h := r.start(time.Second)
				h.Cancel()
				<-h.Done()
				r.converted.Store(0)
			}
			expect.NoError(r.T, r.start(100*time.Millisecond).Stop(r.Context()))
			if n := r.converted.Load(); n != longRestoreKeys {
				r.Errorf("Stop has returned after %d of %d keys", n, longRestoreKeys)
			}
			expect.NoError(r.T, os.RemoveAll(savepoint))
			r.opts = r.opts[:len(r.opts)-1]
			expect.NoError(r.T, r.start(0).Stop(r.Context()))
		})
	}
}

func TestAStopOrACancelEndsARestore(t *testing.T) {
	withLongRestore(t, func(r *longRestore) {
		expect.NoError(r.T, r.start(time.Second).Stop(r.Context()))
		h := r.start(time.Second)
		backoff.Sleep(r.Context(), time.Second)
		h.Cancel()
		<-h.Done()
		if n := r.converted.Swap(0); n > 5 {
			r.Errorf("the restores have continued for %d keys", n)
		}
		expect.NoError(r.T, r.start(0).Stop(r.Context()))
		if n := r.converted.Load(); n != longRestoreKeys {
			r.Errorf("the next start has restored %d of %d keys", n, longRestoreKeys)
		}
	})
}

func TestARestoreThatHangsIsNamed(t *testing.T) {
	withLongRestore(t, func(r *longRestore) {
		expect.Error(r.T, r.start(time.Minute).Wait(), `operator "process": the restore of its state makes no progress`)
	})
}
