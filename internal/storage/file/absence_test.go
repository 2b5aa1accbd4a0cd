package file_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestReadsSeeWhatAnotherMachineHasCreated(t *testing.T) {
	const name = "job/chk-1/_committed"
	listed := func(list func(fn func(string, int64) error) error) error {
		result := storage.ErrNotFound
		err := list(func(found string, _ int64) error {
			if found == name {
				result = nil
			}
			return nil
		})
		return errors.Join(err, result)
	}
	reads := map[string]func(context.Context, *file.Blobs) error{
		"Get": func(ctx context.Context, b *file.Blobs) error {
			_, err := b.Get(ctx, name)
			return err
		},
		"GetRange": func(ctx context.Context, b *file.Blobs) error {
			_, err := b.GetRange(ctx, name, 0, 1)
			return err
		},
		"Stat": func(ctx context.Context, b *file.Blobs) error {
			_, _, err := b.Stat(ctx, name)
			return err
		},
		"List": func(ctx context.Context, b *file.Blobs) error {
			return listed(func(fn func(string, int64) error) error { return b.List(ctx, "job/chk-1/", fn) })
		},
		"ListExcept": func(ctx context.Context, b *file.Blobs) error {
			return listed(func(fn func(string, int64) error) error { return b.ListExcept(ctx, "job", "ledger", fn) })
		},
	}
	// The first missing name is that of the blob, of its directory, or of the storage's root.
	for _, existing := range []string{"job/chk-1/other", "job/other", ""} {
		for op, read := range reads {
			dir := filepath.Join(t.TempDir(), "root")
			here, there := file.New(dir), file.New(dir)
			file.MountLikeNFS(here)
			if existing != "" {
				expect.NoError(t, there.PutIfAbsent(t.Context(), existing, nil))
			}
			if err := read(t.Context(), here); !errors.Is(err, storage.ErrNotFound) {
				t.Errorf("%s beside %q, before the write: %v", op, existing, err)
			}
			expect.NoError(t, there.PutIfAbsent(t.Context(), name, []byte("x")))
			if err := read(t.Context(), here); err != nil {
				t.Errorf("%s beside %q, after the write: %v", op, existing, err)
			}
		}
	}
}

func TestLockOfAnotherMachineIsSeen(t *testing.T) {
	expect.SkipWithoutLocks(t)
	dir := t.TempDir()
	here := file.New(dir)
	file.MountLikeNFS(here)
	expect.NoError(t, here.CheckLock("job"))
	unlock, err := file.New(dir).LockDir("job")
	expect.NoError(t, err)
	expect.Error(t, here.CheckLock("job"), "in use by another process")
	expect.NoError(t, unlock())
}

func TestAttemptOnNFSIsFencedAtOnce(t *testing.T) {
	start := func(blobs storage.Blobs) *recovery.Attempt {
		options := recovery.StartOptions{Job: "job", Blobs: blobs, Logger: slog.New(slog.DiscardHandler)}
		attempt, err := recovery.Start(t.Context(), options)
		expect.NoError(t, err)
		return attempt
	}
	for _, earlierAttempts := range []int{1, 10} {
		dir := t.TempDir()
		here, there := file.New(dir), file.New(dir)
		client := file.MountLikeNFS(here)
		for range earlierAttempts {
			start(there)
		}
		attempt := start(here)
		client.Lookups, client.Listings = 0, 0
		expect.NoError(t, attempt.StillNewest(t.Context()))
		if client.Lookups > 5 || client.Listings > 0 { // It takes four, and a fifth if the test is paused.
			t.Errorf("the check has taken %d lookups and %d listings", client.Lookups, client.Listings)
		}

		start(there)
		if err := attempt.StillNewest(t.Context()); !errors.Is(err, recovery.ErrFenced) {
			t.Errorf("after a start on another machine: %v, want ErrFenced", err)
		}
	}
}

func TestAbsenceIsUnconfirmedIfTheDirectoryFails(t *testing.T) {
	for cause, want := range map[error]error{syscall.EIO: syscall.EIO, fs.ErrPermission: storage.ErrNotFound} {
		b := file.New(t.TempDir())
		file.FailOpen(b, cause)
		if _, err := b.Get(t.Context(), "missing"); !errors.Is(err, want) {
			t.Errorf("the directory fails with %v: got %v, want %v", cause, err, want)
		}
	}
}
