package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/location"
)

// directory is a checkpoint directory and the jobs in it that were selected.
type directory struct {
	blobs storage.Blobs
	jobs  []string
	// openPath opens external snapshots that a ledger refers to.
	openPath func(path string) (blobs storage.Blobs, dir string, err error)
}

// locker is a storage whose directories a process can lock.
type locker interface {
	LockDir(name string) (unlock func() error, err error)
	Holder(name string) (holder string, held bool, err error)
}

// openDirectory opens a checkpoint directory, or the directory of a single job, and finds the jobs
// in it. If job is not empty, only that job is selected.
func (p *Program) openDirectory(ctx context.Context, dir, job string) (*directory, error) {
	if err := p.opener.checkScheme(dir); err != nil {
		return nil, err
	}
	abs, err := p.opener.Check(dir)
	if err != nil {
		return nil, err
	}
	d := &directory{openPath: recovery.OpenPath(ctx, p.opener)}
	if location.IsURL(abs) {
		err = d.findRemote(ctx, p.opener, abs)
	} else {
		err = d.findLocal(ctx, abs)
	}
	abs = location.Join(abs)
	switch {
	case err != nil:
		return nil, err
	case len(d.jobs) == 0:
		return nil, fmt.Errorf("%s is neither a job directory nor a checkpoint directory: found no ledger and no chk-N in it or in its subdirectories", abs)
	case job != "" && !slices.Contains(d.jobs, job):
		return nil, fmt.Errorf("%s has no job %q; it has %s", abs, job, strings.Join(d.jobs, ", "))
	case job != "":
		d.jobs = []string{job}
	}
	return d, nil
}

func (d *directory) findLocal(ctx context.Context, abs string) error {
	info, err := os.Stat(abs)
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", abs)
	case isJob(abs):
		d.blobs, d.jobs = file.New(filepath.Dir(abs)), []string{filepath.Base(abs)}
		return nil
	}
	d.blobs = file.New(abs)
	d.jobs, _, err = recovery.Jobs(ctx, d.blobs)
	if err != nil {
		return fmt.Errorf("look for jobs in %s: %w", abs, err)
	}
	return nil
}

func (d *directory) findRemote(ctx context.Context, p storageOpener, where string) (err error) {
	if d.blobs, err = p.Open(ctx, where); err != nil {
		return err
	}
	jobs, own, err := recovery.Jobs(ctx, d.blobs)
	if err != nil {
		return fmt.Errorf("look for jobs in %s: %w", d.blobs, err)
	}
	d.jobs = jobs
	if !own {
		return nil
	}
	parent, job, err := location.Split(where)
	if err != nil {
		return err
	}
	d.jobs = []string{job}
	d.blobs, err = p.Open(ctx, parent)
	return err
}

// isJob reports whether dir directly contains a ledger or checkpoints. A job may itself be named
// like a ledger or a checkpoint, so the contents of such a subdirectory are checked as well.
func isJob(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		sub := filepath.Join(dir, e.Name())
		switch {
		case !e.IsDir():
			return false
		case e.Name() == recovery.LedgerName:
			records, err := os.ReadDir(sub)
			return err == nil && slices.ContainsFunc(records, func(r os.DirEntry) bool { return recovery.IsRecord(r.Name()) && !r.IsDir() })
		}
		return recovery.IsCheckpoint(e.Name()) && !isJob(sub)
	})
}

// inspect returns the timelines of the selected jobs.
func (d *directory) inspect(ctx context.Context, verify bool) ([]*recovery.Timeline, error) {
	all := make([]*recovery.Timeline, 0, len(d.jobs))
	for _, job := range d.jobs {
		t, err := recovery.Inspect(ctx, recovery.InspectOptions{Job: job, Blobs: d.blobs, OpenPath: d.openPath, Verify: verify})
		if err != nil {
			return nil, fmt.Errorf("job %s in %s: %w", job, d.blobs, err)
		}
		all = append(all, t)
	}
	return all, nil
}

// claimants maps each lineage to the jobs whose ledgers claim it. It covers all jobs in the
// checkpoint directory, not only the selected jobs. If several jobs claim a lineage, some of them
// are copies.
func (d *directory) claimants(ctx context.Context) (map[string][]string, error) {
	jobs, err := d.allJobs(ctx)
	if err != nil {
		return nil, err
	}
	all := map[string][]string{}
	for _, job := range jobs {
		lineages, err := recovery.Lineages(ctx, d.blobs, job)
		if err != nil {
			return nil, err
		}
		for _, l := range lineages {
			all[l] = append(all[l], job)
		}
	}
	return all, nil
}

// allJobs returns every job in the checkpoint directory, selected or not.
func (d *directory) allJobs(ctx context.Context) (jobs []string, err error) {
	if !storage.IsDirectory(d.blobs) {
		jobs, _, err = recovery.Jobs(ctx, d.blobs)
		return jobs, err
	}
	entries, err := os.ReadDir(d.blobs.String())
	if errors.Is(err, fs.ErrPermission) {
		return nil, nil // the user may have access only to the job's own directory
	}
	for _, e := range entries {
		if isJob(filepath.Join(d.blobs.String(), e.Name())) {
			jobs = append(jobs, e.Name())
		}
	}
	return jobs, err
}

// running reports for each job whether its directory is locked. The result is empty if the storage
// has no locks.
func (d *directory) running(jobs []string) (map[string]bool, error) {
	runs := map[string]bool{}
	locks, ok := d.blobs.(locker)
	if !ok {
		return runs, nil
	}
	for _, job := range jobs {
		_, held, err := locks.Holder(job)
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		runs[job] = held
	}
	return runs, nil
}

// lock locks the directories of the jobs, so that they cannot start. It fails if any of the jobs is
// running.
func (d *directory) lock(jobs []string) (unlock func(), err error) {
	var held []func() error
	unlock = func() {
		for _, u := range held {
			// An error is harmless: the process exits soon, which releases the lock.
			_ = u()
		}
	}
	locks, ok := d.blobs.(locker)
	if !ok {
		return unlock, nil // this storage has no locks
	}
	for _, job := range jobs {
		u, err := locks.LockDir(job)
		var locked *file.LockedError
		switch {
		case errors.As(err, &locked):
			unlock()
			return nil, fmt.Errorf("the job is running, or another process has locked it: %w", err)
		case errors.Is(err, errors.ErrUnsupported):
			continue // without locks, the ledger provides the fencing
		case err != nil:
			unlock()
			return nil, err
		}
		held = append(held, u)
	}
	return unlock, nil
}
