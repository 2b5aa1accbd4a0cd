package command

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/flink"
)

// disposeFlags are the flags of savepoint --dispose and --orphans.
type disposeFlags struct {
	path, orphans string
	// checkpoints is a checkpoint directory whose jobs may need the savepoint.
	checkpoints string
}

func (d *disposeFlags) declare(f *flags) {
	f.text(&d.path, "dispose", "PATH", "Delete the savepoint at PATH: its directory or its _metadata file. PATH may be a URL.")
	f.text(&d.orphans, "orphans", "DIR", "List the savepoints X-weir below DIR whose part X Flink has disposed of. Nothing is deleted. DIR may be a URL.")
	f.text(&d.checkpoints, "checkpoint-dir", "DIR", "With --dispose or --orphans: keep a savepoint if a job with checkpoints in DIR would resume from it. Default: the checkpoint directory of the job that wrote the savepoint.")
}

// dispose deletes a savepoint unless a known job would resume from it.
func (p *Program) dispose(ctx context.Context, r *request, d disposeFlags) error {
	path, err := p.opener.snapshotDir(d.path)
	if err != nil {
		return err
	}
	if err := p.checkRunning(ctx, r.addressFlag, path); err != nil {
		return err
	}
	var dirs []recovery.Directory
	if d.checkpoints != "" {
		dir, err := p.openDirectory(ctx, d.checkpoints, "")
		if err != nil {
			return err
		}
		dirs = append(dirs, recovery.Directory{Blobs: dir.blobs, Jobs: dir.jobs, ReplacesHome: true})
	}
	if err := recovery.Dispose(ctx, p.opener, path, dirs...); err != nil {
		return err
	}
	if r.output == "json" {
		return p.writeJSON(struct {
			Disposed string `json:"disposed"`
		}{path})
	}
	printable.Fprintf(p.Stderr, "Deleted savepoint %s.\n", path)
	return nil
}

// checkRunning returns an error if a running job needs the savepoint.
func (p *Program) checkRunning(ctx context.Context, w addressFlag, path string) error {
	credentials, err := p.credentials(w)
	if err != nil {
		return err
	}
	if w.address != "" {
		entry := discovery.At(p.RuntimeDirs, w.address)
		client, err := entry.Client(credentials)
		if err != nil {
			return usageError{err}
		}
		if flink.Serves(ctx, client) {
			return misuse("%s is a Flink cluster, which does not know the savepoints that Weir's jobs need: "+
				"replace --address by --checkpoint-dir with the job's checkpoint directory, or omit it with --prune",
				client.Address())
		}
		return discovery.CheckRunning(ctx, []discovery.Entry{entry}, credentials, path, func(e discovery.Entry, err error) error {
			return fmt.Errorf("query %s: %w", redact.URL(e.URL), err)
		})
	}
	processes, err := discovery.List(p.RuntimeDirs)
	if err != nil && len(processes) == 0 {
		return fmt.Errorf("look for running jobs: %w", err)
	}
	return discovery.CheckRunning(ctx, processes, credentials, path, func(e discovery.Entry, err error) error {
		printable.Fprintf(p.Stderr, "weir: job %s (pid %d) does not respond: %v\n", e.Job, e.PID, err)
		return nil
	})
}
