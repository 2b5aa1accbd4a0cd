package command

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/checkpoint"
	"github.com/weirstream/weir/internal/discovery"
	"github.com/weirstream/weir/internal/disposal"
	"github.com/weirstream/weir/internal/rest"
)

// disposeFlags name a savepoint to delete.
type disposeFlags struct {
	path string
	// checkpoints is a directory whose jobs may need it.
	checkpoints string
}

func (d *disposeFlags) declare(f *flags) {
	f.text(&d.path, "dispose", "PATH", "Delete the savepoint at PATH, its directory or its _metadata; it may be a URL.")
	f.text(&d.checkpoints, "checkpoint-dir", "DIR", "With --dispose: refuse it if a job with its checkpoints in DIR would go on from the savepoint. Default: where the job that wrote it had them.")
}

// dispose deletes a savepoint that no job known here would go on from.
func (p *Program) dispose(ctx context.Context, r *request, d disposeFlags) error {
	path, err := p.places.snapshotDir(d.path)
	if err != nil {
		return err
	}
	if err := p.checkRunning(ctx, r.where, path); err != nil {
		return err
	}
	var dirs []checkpoint.Directory
	if d.checkpoints != "" {
		dir, err := p.openDirectory(ctx, d.checkpoints, "")
		if err != nil {
			return err
		}
		dirs = append(dirs, checkpoint.Directory{Blobs: dir.blobs, Jobs: dir.jobs, ReplacesHome: true})
	}
	if err := checkpoint.Dispose(ctx, p.places, path, dirs...); err != nil {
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

// checkRunning refuses a savepoint that a running job needs.
func (p *Program) checkRunning(ctx context.Context, w where, path string) error {
	if w.address != "" {
		if _, err := rest.NewClient(w.address); err != nil {
			return usageError{err}
		}
		return disposal.CheckRunning(ctx, []discovery.Entry{{URL: w.address}}, path, func(e discovery.Entry, err error) error {
			return fmt.Errorf("ask %s: %w", e.URL, err)
		})
	}
	processes, err := discovery.List(p.RuntimeDirs)
	if err != nil && len(processes) == 0 {
		return fmt.Errorf("look for running jobs: %w", err)
	}
	return disposal.CheckRunning(ctx, processes, path, func(e discovery.Entry, err error) error {
		fmt.Fprintf(p.Stderr, "weir: job %s (pid %d) does not answer: %v\n", e.Job, e.PID, err)
		return nil
	})
}
