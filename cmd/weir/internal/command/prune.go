package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/engine/recovery"
)

// prune deletes the leftover checkpoints of the selected jobs. It reports what it has deleted even if it then fails.
func (p *Program) prune(ctx context.Context, dir *directory, address addressFlag, verify bool, output string) error {
	all, err := dir.allJobs(ctx)
	if err != nil {
		return fmt.Errorf("look for jobs in %s: %w", dir.blobs, err)
	}
	var results []recovery.Pruned
	for _, job := range dir.jobs {
		others := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == job })
		neededElsewhere := func(path string) (string, error) { return p.neededBy(ctx, dir, others, address, path) }
		o := recovery.InspectOptions{Job: job, Blobs: dir.blobs, OpenPath: dir.openPath, Verify: verify}
		result, failed := recovery.Prune(ctx, o, neededElsewhere)
		results = append(results, result)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("prune job %s in %s: %w", job, dir.blobs, failed))
		}
	}
	p = p.redacting()
	if output == "json" {
		return errors.Join(err, p.writeJSON(struct {
			Jobs []recovery.Pruned `json:"jobs"`
		}{results}))
	}
	for _, result := range results {
		writePruned(p.Stdout, result)
	}
	return err
}

// neededBy returns the reason why one of the jobs in dir, or a running job, needs the checkpoint at path, or "".
func (p *Program) neededBy(ctx context.Context, dir *directory, jobs []string, address addressFlag,
	path string,
) (string, error) {
	if len(jobs) > 0 {
		job, err := recovery.Directory{Blobs: dir.blobs, Jobs: jobs}.ResumesFrom(ctx, p.opener, path)
		if err != nil {
			return "", fmt.Errorf("cannot determine whether another job would resume from %s: %w", path, err)
		}
		if job != "" {
			return fmt.Sprintf("a restart of job %s resumes from it", job), nil
		}
	}
	err := p.checkRunning(ctx, address, path)
	if needed, ok := errors.AsType[*discovery.NeededError](err); ok {
		return fmt.Sprintf("the running job %s was restored from it and has completed no checkpoint since",
			needed.Job), nil
	}
	return "", err
}

func writePruned(w io.Writer, r recovery.Pruned) {
	printable.Fprintf(w, "Job %s: deleted %s and %s.\n",
		r.Job, humanize.Count(len(r.Deleted), "leftover checkpoint"), humanize.Count(r.SharedFiles, "shared file"))
	for _, path := range r.Deleted {
		printable.Fprintf(w, "  deleted %s\n", path)
	}
	for _, kept := range r.Kept {
		printable.Fprintf(w, "  kept %s: %s\n", kept.Path, kept.Reason)
	}
}
