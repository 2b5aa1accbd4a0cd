//go:build long

package starts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

func dryRun(dir string) runner.Option { return runner.WithOption("execution.dry-run.dir", dir) }

// directoryTree lists the files and directories in dir with their times of modification.
func directoryTree(t *testing.T, dir string) (entries []string) {
	t.Helper()
	expect.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			entries = append(entries, fmt.Sprintln(path, info.Size(), info.ModTime()))
		}
		return err
	}))
	return entries
}

// linesOfFile returns the complete lines of a file, which need not exist.
func linesOfFile(dir, name string) []string {
	data, _ := os.ReadFile(filepath.Join(dir, name))
	all := strings.Split(string(data), "\n")
	return all[:len(all)-1]
}

// vanishing serves a directory at a URL. Its first read of a data file fails as if the running job had
// deleted the checkpoint.
type vanishing struct {
	storage.Blobs
	failed atomic.Bool
}

func (*vanishing) Schemes() []string                                       { return []string{"test"} }
func (v *vanishing) Open(context.Context, *url.URL) (storage.Blobs, error) { return v, nil }

func (v *vanishing) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if !v.failed.Swap(true) {
		return nil, storage.ErrNotFound
	}
	return v.Blobs.GetRange(ctx, name, off, n)
}

func TestDryRunWritesOnlyToItsDirectory(t *testing.T) {
	expect.SkipWithoutLocks(t)
	for _, backend := range []string{"heap", "lsm"} {
		t.Run(backend, func(t *testing.T) {
			f := newMinuteJob(t, func(in stream.Stream[int]) stream.Stream[string] {
				return hourly()(stream.AsyncMap(in, "check", func(ctx context.Context, minute int) (int, error) {
					if minute == 80 && connector.IsDryRun(ctx) {
						return 0, errors.New("refused in a dry run")
					}
					return minute, nil
				}))
			}, 61, 70)
			production := []runner.Option{
				runner.WithOption("state.backend.type", backend), runner.WithOption("execution.checkpointing.incremental", "true"),
				runner.WithOption("state.backend.lsm.dir", filepath.Join(f.dir, "state")), runner.WithOption("bad-records.check.dir", filepath.Join(f.dir, "bad")),
				runner.WithOption("execution.state-recovery.claim-mode", "claim"), runner.WithStandby(),
			}
			h := startWithRequestedCheckpoints(t, f.build, f.dir, &f.log, production...)
			await(t, "the input", func() bool { return h.Status().RecordsIn == 2 })
			expect.NoError(t, h.Stop(t.Context()))
			before, dir := directoryTree(t, f.dir), t.TempDir()

			f.in.Push(80, 90)
			f.in.End()
			h = startWithRequestedCheckpoints(t, f.build, "test://bucket", &f.log, append(production, dryRun(dir), allowCalls, runner.WithStorage(&vanishing{Blobs: file.New(f.dir)}))...)
			expect.NoError(t, h.Wait())
			if n := h.Status().RecordsIn; n != 2 {
				t.Errorf("the dry run has read %d records, want the 2 after the snapshot", n)
			}
			wantResults(t, linesOfFile(dir, "out.jsonl"), `{"event_time":"2026-03-01T01:59:59.999Z","record":"01:00=3"}`)
			if bad := linesOfFile(dir, "check.bad-records.jsonl"); len(bad) != 1 || !strings.Contains(bad[0], "refused in a dry run") {
				t.Errorf("bad records: %q", bad)
			}
			if after := directoryTree(t, f.dir); !slices.Equal(after, before) || len(directoryTree(t, dir)) != 3 {
				t.Errorf("before:\n%s\nafter:\n%s\nresults:\n%s", before, after, directoryTree(t, dir))
			}
			wantResults(t, f.out.Values())
			f.log.want(t, "its own functions still make their calls")
		})
	}
}

var allowCalls = runner.WithOption("execution.dry-run.allow-async-calls", "true")

func TestDryRunDeliversNothing(t *testing.T) {
	var calls atomic.Int64
	deliver := func(_ context.Context, minute int) (int, error) {
		calls.Add(1)
		return minute, nil
	}
	build := func(j *stream.Job) {
		in := stream.FromSlice(j, "in", []int{1})
		stream.Print(stream.KeyedAsyncMap(oneKey(stream.AsyncMap(in, "look-up", deliver)), "deliver", deliver), "out")
	}
	err := runner.Run(t.Context(), "job", build, dryRun(t.TempDir()))
	expect.Error(t, err, `operator "look-up"`, `operator "deliver"`, "--allow-async-calls")
	if n := calls.Load(); n != 0 {
		t.Errorf("the refused dry run has made %d calls", n)
	}
	expect.NoError(t, runner.Run(t.Context(), "job", build, dryRun(t.TempDir()), allowCalls))
	if n := calls.Load(); n != 2 {
		t.Errorf("the dry run has made %d calls, want 2", n)
	}
}

func TestDryRunWithoutASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, dir := newMinuteJob(t, hourly(), 10, 70, 130), t.TempDir()
		h := f.start(dryRun(dir))
		expect.Error(t, h.Wait(), "no snapshot to restore", "--fresh")
		if s := h.Status(); s.State != "failed" {
			t.Errorf("the job is %s", s.State)
		}
		expect.NoError(t, f.start(dryRun(dir), runner.WithFresh(), publishFrom(60)).Stop(t.Context()))
		wantResults(t, linesOfFile(dir, "out.jsonl"), `{"event_time":"2026-03-01T01:59:59.999Z","record":"01:00=1"}`)
		expect.Error(t, f.start(dryRun(dir), runner.WithFresh()).Wait(), "is not empty")
		if files := directoryTree(t, f.dir); len(files) != 1 {
			t.Errorf("the checkpoint directory has %s", files)
		}
	})
}
