package savepoint

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
)

// openNewest opens the newest snapshot of the job in dir, which is the job's directory or a checkpoint
// directory. It returns noSnapshot if dir holds no job.
func openNewest(ctx context.Context, blobs storage.Blobs, dir string, noSnapshot error) (*Snapshot, error) {
	o := recovery.InspectOptions{Blobs: below(blobs, dir), OpenPath: externalOpener(blobs)}
	switch jobs, own, err := recovery.Jobs(ctx, o.Blobs); {
	case err != nil:
		return nil, fmt.Errorf("%w; look for a job there: %w", noSnapshot, err)
	case own && path.Base(dir) != ".":
		o.Blobs, o.Job = below(blobs, path.Dir(dir)), path.Base(dir)
	case len(jobs) == 0:
		return nil, noSnapshot
	case len(jobs) > 1:
		return nil, fmt.Errorf("%w; it has the jobs %s, so pass the directory of one job", noSnapshot, quoted(jobs))
	default:
		o.Job = jobs[0]
	}
	var s *Snapshot
	t, err := recovery.OpenNewest(ctx, o, func(blobs storage.Blobs, dir string) (err error) {
		s, err = load(ctx, blobs, dir)
		return err
	})
	if err == nil && s == nil {
		err = fmt.Errorf("%w; job %s has no snapshot that a restart would restore (%s); to list its snapshots, run: weir checkpoints %s",
			noSnapshot, t.Job, cmp.Or(t.Next.Reason, "it would start without state"), t.Directory)
	}
	return s, err
}

func below(blobs storage.Blobs, dir string) storage.Blobs {
	if dir = path.Clean(dir); dir == "." {
		return blobs
	}
	return storage.Sub(blobs, dir)
}

// externalOpener opens the savepoints that a ledger names, if they are local or in blobs.
func externalOpener(blobs storage.Blobs) func(string) (storage.Blobs, string, error) {
	return func(where string) (storage.Blobs, string, error) {
		if !location.IsURL(where) {
			return recovery.OpenLocal(strings.TrimPrefix(where, "file://"))
		}
		if dir, ok := strings.CutPrefix(location.Join(where), location.Join(blobs.String())+"/"); ok {
			return blobs, dir, nil
		}
		return nil, "", fmt.Errorf("%s is in another storage; pass that storage to savepoint.OpenIn", redact.URL(where))
	}
}
