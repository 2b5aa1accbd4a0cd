package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// Directory is a checkpoint directory whose jobs may need a savepoint.
type Directory struct {
	Blobs storage.Blobs
	// Jobs restricts the check to these jobs. Nil means all jobs in Blobs.
	Jobs []string
	// ReplacesHome is true if the job that wrote the savepoint has moved here, so
	// that the directory which the savepoint names is not checked.
	ReplacesHome bool
}

// Dispose deletes the savepoint at path, which is its directory or its _metadata; o
// opens URLs. Every way to delete a savepoint goes through it.
//
// It refuses a snapshot that is not a savepoint. It also refuses a savepoint from which
// a job would resume, and one for which it cannot find that out. It checks the jobs in
// dirs and in the checkpoint directory of the job that wrote the savepoint.
func Dispose(ctx context.Context, o Opener, path string, dirs ...Directory) error {
	blobs, dir, err := OpenPath(ctx, o)(path)
	if err != nil {
		return fmt.Errorf("dispose of %s: %w", path, err)
	}
	m, err := snapshot.Load(ctx, blobs, dir)
	if err != nil {
		return fmt.Errorf("dispose of %s: %w", path, err)
	}
	if m.Kind != snapshot.Savepoint {
		return fmt.Errorf("dispose of %s: it is the %s %d of job %s and not a savepoint: the job deletes it according to its retention setting", path, m.Kind.Noun(), m.ID, m.Job)
	}
	if err := checkUnneeded(ctx, o, path, m.Home, dirs); err != nil {
		return err
	}
	if err := DeleteListed(ctx, blobs, dir); err != nil {
		return fmt.Errorf("dispose of %s: %w", path, err)
	}
	return nil
}

// checkUnneeded returns an error unless it is known that no job in dirs, or in the
// checkpoint directory home, would resume from the savepoint at path.
func checkUnneeded(ctx context.Context, o Opener, path, home string, dirs []Directory) error {
	needed := func(job string) error {
		return fmt.Errorf("%s is not deleted: a restart of job %s resumes from it. Keep it until that job has completed a checkpoint", path, job)
	}
	for _, d := range dirs {
		job, err := d.ResumesFrom(ctx, o, path)
		if err != nil {
			return fmt.Errorf("%s is not deleted: cannot determine whether a job in %s would resume from it: %w", path, d.Blobs, err)
		}
		if job != "" {
			return needed(job)
		}
	}
	coversHome := func(d Directory) bool {
		isWholeHome := d.Jobs == nil && d.Blobs.String() == home
		return d.ReplacesHome || isWholeHome
	}
	if home == "" || slices.ContainsFunc(dirs, coversHome) {
		return nil
	}
	job, err := resumesInHome(ctx, o, home, path)
	if err != nil {
		return fmt.Errorf("%s is not deleted: cannot determine whether the job that wrote the savepoint would resume from it: %w. "+
			"Name its directory with weir savepoint --dispose PATH --checkpoint-dir DIR", path, err)
	}
	if job != "" {
		return needed(job)
	}
	return nil
}

// resumesInHome is Directory.ResumesFrom for a directory that may be gone.
func resumesInHome(ctx context.Context, o Opener, home, path string) (job string, err error) {
	if !location.IsURL(home) {
		switch info, err := os.Stat(home); {
		case errors.Is(err, fs.ErrNotExist):
			return "", nil
		case err != nil:
			return "", err
		case !info.IsDir():
			return "", fmt.Errorf("%s is not a directory", home)
		}
	}
	blobs, err := o.Open(ctx, home)
	if err != nil {
		return "", err
	}
	return Directory{Blobs: blobs}.ResumesFrom(ctx, o, path)
}

// ResumesFrom returns a job whose next start restores the snapshot at path, "" if
// there is none.
func (d Directory) ResumesFrom(ctx context.Context, o Opener, path string) (job string, err error) {
	jobs := d.Jobs
	if jobs == nil {
		if jobs, _, err = Jobs(ctx, d.Blobs); err != nil {
			return "", fmt.Errorf("look for jobs in %s: %w", d.Blobs, err)
		}
	}
	for _, job := range jobs {
		t, err := Inspect(ctx, InspectOptions{Job: job, Blobs: d.Blobs, OpenPath: OpenPath(ctx, o)})
		if err != nil {
			return "", fmt.Errorf("job %s in %s: %w", job, d.Blobs, err)
		}
		if from := t.restorePoint(); from != nil && SameLocation(from.Path, path) {
			return job, nil
		}
	}
	return "", nil
}

// restorePoint returns the snapshot that the next start restores, even if it cannot
// be read at the moment. If starts are refused because of the ledger, it returns the
// snapshot that the job will need after the repair, as far as that is known.
func (t *Timeline) restorePoint() *Ref {
	if !t.Next.Ledger {
		return t.Next.From
	}
	for _, s := range slices.Backward(t.Snapshots) {
		if s.Restorable {
			return &s.Ref
		}
	}
	return nil
}
