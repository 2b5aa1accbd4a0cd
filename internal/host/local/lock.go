package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/internal/storage/mem"
)

// standbyEvery is how often a standby tries to get the lock.
const standbyEvery = time.Second

// locker is storage whose directories a process can lock.
type locker interface {
	storage.Blobs
	LockDir(name string) (unlock func() error, err error)
	Holder(name string) (holder string, held bool, err error)
}

// checkStandby refuses a standby that has no lock or lease to wait for.
func checkStandby(o Options) error {
	switch {
	case !o.Standby:
		return nil
	case o.Storage != nil || o.Checkpoint.Dir == "" || o.Checkpoint.Dir == checkpoint.Memory:
		return errors.New("a standby is not possible here: it waits for the process that uses the checkpoint directory, so both processes need the same --checkpoint-dir, on a file system with locks or at a URL")
	}
	return nil
}

// openStorage opens the checkpoint storage and, if it is a local directory, locks the job's
// directory in it. At a URL a standby waits for the lease, and any other process takes the lease in
// its first attempt. It returns the function that releases the lock or the lease. The error is
// errSuspended if the job was suspended while it was standing by.
func (j *Job) openStorage(ctx context.Context) (storage.Blobs, func(), error) {
	dir := j.opts.Checkpoint.Dir
	switch {
	case j.opts.Storage != nil:
		j.openCopy(ctx, j.opts.Storage)
		return j.opts.Storage, func() {}, nil
	case dir == "" || dir == checkpoint.Memory:
		return mem.New(), func() {}, nil
	}
	if location.IsURL(dir) {
		blobs, err := j.opener.Open(ctx, dir)
		if err != nil {
			return nil, nil, err
		}
		j.openCopy(ctx, blobs)
		j.lease = newJobLease(ctx, j, blobs)
		if j.opts.Standby {
			if err := j.lease.await(ctx); err != nil {
				j.lease.release()
				return nil, nil, err
			}
		}
		return blobs, j.lease.release, nil
	}
	fs := file.New(dir)
	fs.SetWorldReadable(j.opts.Checkpoint.WorldReadable)
	j.openCopy(ctx, fs)
	unlock, err := j.lock(ctx, fs)
	if err != nil {
		return nil, nil, err
	}
	if unlock == nil {
		return fs, func() {}, nil
	}
	endRemoval := removeStale(ctx, fs, j.graph.Job, j.log)
	return fs, func() {
		endRemoval()
		if err := unlock(); err != nil {
			j.log.Warn("could not unlock the checkpoint directory", "error", err)
		}
	}, nil
}

// staleRemover is storage that can remove the temporary files of killed processes.
type staleRemover interface {
	RemoveStaleExcept(ctx context.Context, prefix, skip string, before time.Time) (int, error)
}

// removeStale removes the temporary files of killed processes from a job's directory,
// which the caller has locked. The ledger grows with every attempt, so it is searched in
// the background. Call end before unlocking: it gives that search cleanupWait to finish.
func removeStale(ctx context.Context, dir staleRemover, job string, log *slog.Logger) (end func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	locked := time.Now()
	remove := func(prefix, skip string) {
		if _, err := dir.RemoveStaleExcept(ctx, prefix, skip, locked); err != nil && ctx.Err() == nil {
			log.Warn("could not remove the temporary files of a killed process", "error", err)
		}
	}
	remove(job, recovery.LedgerName)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		remove(path.Join(job, recovery.LedgerName), "")
	}()
	return func() {
		backoff.Sleep(ctx, cleanupWait)
		cancel()
		<-done
	}
}

// lock locks the job's directory. A standby waits until the lock is free. On a file system without
// locks, unlock is nil, and only the ledger's fencing keeps two processes apart.
func (j *Job) lock(ctx context.Context, dir locker) (unlock func() error, err error) {
	unlock, err = dir.LockDir(j.graph.Job)
	held := (*file.LockedError)(nil)
	switch {
	case errors.As(err, &held) && j.opts.Standby:
		unlock, err = j.standBy(ctx, dir, held)
	case errors.As(err, &held):
		err = fmt.Errorf("%w; use --standby to wait until that process has ended", err)
	case errors.Is(err, errors.ErrUnsupported) && j.opts.Standby:
		err = fmt.Errorf("a standby is not possible here, because the file system has no locks to wait for: %w", err)
	case errors.Is(err, errors.ErrUnsupported):
		j.log.Warn("the checkpoint directory cannot be locked: if two processes run this job, the one that starts last fences the other", "error", err)
		return nil, nil
	}
	if err != nil && !errors.Is(err, errSuspended) && ctx.Err() == nil {
		err = fmt.Errorf("checkpoint directory %s, job %q: %w", j.opts.Checkpoint.Dir, j.graph.Job, err)
	}
	return unlock, err
}

// standBy waits until the lock that another process holds is free, and takes it.
func (j *Job) standBy(ctx context.Context, dir locker, held *file.LockedError) (unlock func() error, err error) {
	j.beginStandby(ctx, dir, held.Holder, held.Dir, held)
	for pause := standbyEvery; ; {
		suspended := j.pauseOrSuspend(ctx, pause)
		switch {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case suspended:
			return nil, errSuspended
		}
		if pause = j.untilTurn(dir); pause > 0 {
			continue
		}
		unlock, err = dir.LockDir(j.graph.Job)
		if errors.As(err, new(*file.LockedError)) {
			j.turn.Held()
			pause = standbyEvery
			continue
		}
		if err == nil {
			j.endStandby()
		}
		return unlock, err
	}
}

// untilTurn returns 0 if the standby may try to take the lock, and otherwise the pause before it asks again.
func (j *Job) untilTurn(dir locker) time.Duration {
	if !j.turn.Yields() {
		return 0
	}
	switch _, held, err := dir.Holder(j.graph.Job); {
	case err != nil: // LockDir reports the error if it lasts.
		return 0
	case held:
		j.turn.Held()
		return standbyEvery
	}
	return min(j.turn.Free(), standbyEvery)
}
