package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/storage"
)

// newestTries limits how often the newest snapshot is looked up. A running job may delete that
// snapshot before it is opened.
const newestTries = 3

// openSnapshotOrNewest opens the snapshot at path. If path is instead the directory of a job, or a
// checkpoint directory with one job, it opens that job's newest snapshot and names it on standard error.
func (p *Program) openSnapshotOrNewest(ctx context.Context, path string) (*savepoint.Snapshot, error) {
	s, err := p.open(ctx, path)
	if !lacksMetadata(err) {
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
	for try := 1; ; try++ {
		if s, err = p.openNewest(ctx, dir); !lacksMetadata(err) || try == newestTries {
			return s, err
		}
	}
}

func lacksMetadata(err error) bool {
	return errors.Is(err, savepoint.ErrNotSnapshot) && errors.Is(err, storage.ErrNotFound)
}

// openNewest opens the newest snapshot of the only job in dir.
func (p *Program) openNewest(ctx context.Context, dir *directory) (*savepoint.Snapshot, error) {
	timelines, err := dir.inspect(ctx, false)
	if err != nil {
		return nil, err
	}
	ref, reason, err := newestSnapshot(timelines[0])
	if err != nil {
		return nil, err
	}
	blobs, name := dir.blobs, ref.Path
	if ref.External {
		if blobs, name, err = dir.openPath(ref.Path); err != nil {
			return nil, fmt.Errorf("open %s, %s: %w", ref.Path, reason, err)
		}
	}
	s, err := savepoint.OpenIn(ctx, blobs, name, decoders()...)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(p.Stderr, "Using %s, %s.\n", redact.URL(s.Path()), reason)
	return s, nil
}

// newestSnapshot returns the snapshot that a restart would restore, or the last snapshot of a
// finished job. reason describes the choice.
func newestSnapshot(t *coord.Timeline) (ref coord.Ref, reason string, err error) {
	if t.Next.From != nil {
		return *t.Next.From, fmt.Sprintf("the snapshot that a restart of job %s would restore", t.Job), nil
	}
	if t.Next.Step == coord.HasFinished {
		for _, s := range slices.Backward(t.Snapshots) {
			if s.Restorable {
				return s.Ref, fmt.Sprintf("the last snapshot of job %s, which has finished", t.Job), nil
			}
		}
	}
	return ref, "", fmt.Errorf("job %s has no snapshot that a restart would restore. A restart %s\nTo inspect another snapshot, pass its directory; to list the snapshots, run: weir checkpoints %s",
		t.Job, nextStart(t.Next), t.Directory)
}
