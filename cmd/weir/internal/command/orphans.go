package command

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/flink"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// orphanAge is the least age of an orphan. Flink writes its part of a savepoint only after Weir has
// committed the savepoint's output.
const orphanAge = time.Hour

// orphanList is the JSON output of savepoint --orphans.
type orphanList struct {
	Orphans []string `json:"orphans"`
	// Kept holds the savepoints that also lack Flink's part, but may be needed.
	Kept []keptSavepoint `json:"kept"`
}

type keptSavepoint struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

// orphans lists the savepoints X-weir whose part X is gone and that no known job needs. It writes nothing.
func (p *Program) orphans(ctx context.Context, r *request, d disposeFlags) error {
	root, err := p.opener.snapshotDir(flink.LocalPath(d.orphans))
	if err == nil && !location.IsURL(root) {
		_, err = os.Stat(root)
	}
	if err != nil {
		return err
	}
	blobs, err := p.opener.Open(ctx, root)
	if err != nil {
		return err
	}
	dirs, err := withoutFlinksPart(ctx, blobs)
	if err != nil {
		return fmt.Errorf("list %s: %w", root, err)
	}
	// The ledgers are read after the listing, so they know every listed savepoint.
	c := orphanCheck{p: p, homes: map[string]restorePoints{}}
	if d.checkpoints != "" {
		c.named = p.restorePoints(ctx, d.checkpoints)
		if c.named.err != nil {
			return c.named.err
		}
	}
	list := orphanList{Orphans: []string{}, Kept: []keptSavepoint{}}
	for _, dir := range dirs {
		at := location.Join(root, dir)
		if reason := c.reasonToKeep(ctx, blobs, dir); reason != "" {
			list.Kept = append(list.Kept, keptSavepoint{at, reason})
		} else {
			list.Orphans = append(list.Orphans, at)
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if r.output == "json" {
		return p.writeJSON(list)
	}
	for _, k := range list.Kept {
		printable.Fprintf(p.Stderr, "weir: keep %s: %s\n", k.Path, k.Reason)
	}
	for _, at := range list.Orphans {
		fmt.Fprintln(p.Stdout, at)
	}
	if len(list.Orphans) == 0 {
		fmt.Fprintln(p.Stderr, "No orphaned savepoints.")
	}
	return nil
}

// withoutFlinksPart returns the complete savepoints X-weir, at any depth, for which X holds no file.
func withoutFlinksPart(ctx context.Context, blobs storage.Blobs) (dirs []string, _ error) {
	referenced := map[string]bool{}
	err := blobs.List(ctx, "", func(name string, _ int64) error {
		dir := path.Dir(name)
		switch pointer, isWeirs := strings.CutSuffix(dir, "-weir"); {
		case !flink.IsSavepoint(pointer):
		case !isWeirs:
			referenced[flink.WeirSavepoint(dir)] = true
		case path.Base(name) == snapshot.MetadataName:
			dirs = append(dirs, dir)
		}
		return nil
	})
	slices.Sort(dirs)
	return slices.DeleteFunc(dirs, func(dir string) bool { return referenced[dir] }), err
}

// restorePoints holds what the jobs of a checkpoint directory would resume from.
type restorePoints struct {
	// byJob has nil for a job without a restore point. It is incomplete if err is not nil.
	byJob map[string]*recovery.Ref
	err   error
}

func (p *Program) restorePoints(ctx context.Context, checkpoints string) restorePoints {
	dir, err := p.openDirectory(ctx, checkpoints, "")
	if err != nil {
		return restorePoints{err: err}
	}
	points := restorePoints{byJob: map[string]*recovery.Ref{}}
	for _, job := range dir.jobs {
		switch t, err := recovery.Inspect(ctx, recovery.InspectOptions{Job: job, Blobs: dir.blobs, OpenPath: dir.openPath}); {
		case err != nil:
			points.err = fmt.Errorf("job %s in %s: %w", job, dir.blobs, err)
		case t.Next.Ledger:
			points.err = fmt.Errorf("the ledger of job %s in %s needs a repair, which weir checkpoints describes", job, dir.blobs)
		default:
			points.byJob[job] = t.Next.From
		}
	}
	return points
}

// orphanCheck reads each checkpoint directory once. Unlike --dispose, it does not conclude from a
// missing directory that the job is gone, because only the cluster may have that directory.
type orphanCheck struct {
	p *Program
	// named is the directory of --checkpoint-dir, and homes holds the directories that savepoints name.
	named restorePoints
	homes map[string]restorePoints
}

// reasonToKeep returns "" if the savepoint in dir is known to be unneeded.
func (c orphanCheck) reasonToKeep(ctx context.Context, blobs storage.Blobs, dir string) string {
	m, err := snapshot.Load(ctx, blobs, dir)
	if err != nil {
		return err.Error()
	}
	home, read := c.homes[m.Home]
	if !read && m.Home != "" {
		home = c.p.restorePoints(ctx, m.Home)
		c.homes[m.Home] = home
	}
	found := false
	for _, points := range []restorePoints{c.named, home} {
		for job, from := range points.byJob {
			// The name is unique, and this machine may have the directory under another path.
			if from != nil && path.Base(directoryOf(from.Path)) == path.Base(dir) {
				return fmt.Sprintf("a restart of job %s resumes from it", job)
			}
			found = found || job == m.Job
		}
	}
	switch {
	case home.err != nil && (!found || home.byJob != nil):
		return fmt.Sprintf("cannot determine whether a job needs it: %v; if job %s has moved, pass its --checkpoint-dir", home.err, m.Job)
	case !found:
		return fmt.Sprintf("the ledger of job %s was not found: pass its --checkpoint-dir", m.Job)
	case c.p.Now().Sub(time.UnixMilli(m.Completed)) < orphanAge:
		return "it is less than an hour old, so Flink may still write its part"
	}
	return ""
}
