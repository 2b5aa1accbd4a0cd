package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/storage"
)

// openSnapshotOrNewest opens the snapshot at path. If path is instead the directory of a job, or a
// checkpoint directory with one job, it opens that job's newest snapshot and names it on standard error.
func (p *Program) openSnapshotOrNewest(ctx context.Context, path string) (*savepoint.Snapshot, error) {
	s, err := p.open(ctx, path)
	if !errors.Is(err, savepoint.ErrNotSnapshot) || !errors.Is(err, storage.ErrNotFound) {
		return s, err
	}
	dir, dirErr := p.openDirectory(ctx, path, "")
	if dirErr != nil {
		return nil, err // Nothing shows that the user meant a directory of jobs.
	}
	if len(dir.jobs) > 1 {
		return nil, fmt.Errorf("%s has %d jobs (%s): pass the directory of one job, such as %s",
			dir.blobs, len(dir.jobs), strings.Join(dir.jobs, ", "), location.Join(dir.blobs.String(), dir.jobs[0]))
	}
	o := recovery.InspectOptions{Job: dir.jobs[0], Blobs: dir.blobs, OpenPath: dir.openPath}
	t, err := recovery.OpenNewest(ctx, o, func(blobs storage.Blobs, name string) (err error) {
		s, err = savepoint.OpenIn(ctx, blobs, name, decoders()...)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case s == nil:
		return nil, fmt.Errorf("job %s has no snapshot that a restart would restore. A restart %s\nTo inspect another snapshot, pass its directory; to list the snapshots, run: weir checkpoints %s",
			t.Job, nextStart(t.Next), t.Directory)
	case t.Next.From == nil:
		printable.Fprintf(p.Stderr, "Using %s, the last snapshot of job %s, which has finished.\n",
			redact.URL(s.Path()), t.Job)
	default:
		printable.Fprintf(p.Stderr, "Using %s, the snapshot that a restart of job %s would restore.\n",
			redact.URL(s.Path()), t.Job)
	}
	return s, nil
}
