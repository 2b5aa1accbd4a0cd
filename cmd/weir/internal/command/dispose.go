package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/weirstream/weir/internal/checkpoint"
	"github.com/weirstream/weir/internal/snapshot"
)

// disposal is a savepoint to delete.
type disposal struct {
	path string
	// checkpoints is a directory whose jobs may need it.
	checkpoints string
}

func (d *disposal) declare(f *flags) {
	f.text(&d.path, "dispose", "PATH", "Delete the savepoint at PATH, its directory or its _metadata; it may be a URL.")
	f.text(&d.checkpoints, "checkpoint-dir", "DIR", "With --dispose: refuse it if a job with its checkpoints in DIR would go on from the savepoint. Default: where the job that wrote it had them.")
}

// dispose deletes a savepoint that no job known here would go on from.
func (p *Program) dispose(ctx context.Context, r *request, d disposal) error {
	path, err := p.places.snapshotDir(d.path)
	if err != nil {
		return err
	}
	user, err := p.neededBy(ctx, r, d, path)
	if err != nil {
		return err
	}
	if user != "" {
		return fmt.Errorf("%s is not deleted: %s goes on from it", path, user)
	}
	if err := checkpoint.Dispose(ctx, p.places, path); err != nil {
		return err
	}
	if r.output == "json" {
		return p.writeJSON(struct {
			Disposed string `json:"disposed"`
		}{path})
	}
	fmt.Fprintf(p.Stderr, "Savepoint %s is deleted.\n", path)
	return nil
}

// neededBy names a job that would go on from the savepoint, "" for none.
func (p *Program) neededBy(ctx context.Context, r *request, d disposal, path string) (string, error) {
	jobs, err := p.jobs(ctx, r.where)
	if err != nil {
		return "", err
	}
	for _, j := range jobs {
		c, err := j.client.Checkpoints(ctx, j.ID)
		if err != nil {
			return "", fmt.Errorf("ask job %s whether it needs the savepoint: %w", j.Name, err)
		}
		from, done := c.Latest.Restored, c.Latest.Completed
		if from != nil && checkpoint.SamePlace(from.Path, path) && (done == nil || done.LatestAck < from.Time) {
			return fmt.Sprintf("job %s, which runs and has completed no checkpoint since it began from it,", j.Name), nil
		}
	}
	lines, err := p.standingIn(ctx, d)
	if err != nil {
		return "", err
	}
	for _, t := range lines {
		// It is named as well where it could not be read just now.
		if from := t.Next.From; from != nil && checkpoint.SamePlace(from.Path, path) {
			return "the same command of job " + t.Job, nil
		}
	}
	return "", nil
}

// standingIn tells where the jobs stand that may need the savepoint.
func (p *Program) standingIn(ctx context.Context, d disposal) ([]*checkpoint.Timeline, error) {
	where := d.checkpoints
	if where == "" {
		blobs, dir, err := checkpoint.OpenPath(ctx, p.places)(d.path)
		if err != nil {
			return nil, err
		}
		m, err := snapshot.Load(ctx, blobs, dir)
		if err != nil || m.Home == "" {
			return nil, err
		}
		where = m.Home
	}
	dir, err := p.openDirectory(ctx, where, "")
	if err == nil {
		var lines []*checkpoint.Timeline
		if lines, err = dir.look(ctx, false); err == nil {
			return lines, nil
		}
	}
	switch {
	case d.checkpoints != "":
		return nil, err
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, errNoJobs):
		return nil, nil // it has moved, or is gone
	}
	return nil, fmt.Errorf("whether the job that wrote the savepoint would go on from it is not known: %w. Name its directory with --checkpoint-dir", err)
}
