package filesink

import (
	"context"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage/location"
)

const (
	// staleAge is the age at which unfinished uploads are removed, and the time between two searches
	// for them. Younger uploads may belong to a running process.
	staleAge = 24 * time.Hour
	// cleanupGrace is the time for which a committer that closes lets a search continue.
	cleanupGrace = time.Second
)

// staleRemover is the optional interface of a storage on which a killed process leaves unfinished
// uploads or temporary files.
type staleRemover interface {
	RemoveStale(ctx context.Context, prefix string, before time.Time) (int, error)
}

// startCleanup removes stale uploads in the background, because the search may visit every file of
// the destination. It does nothing if a committer of the sink has begun a search within staleAge.
func (c *committer) startCleanup(ctx context.Context) {
	now := time.Now()
	last := c.config.lastCleanup.Load()
	if last != nil && now.Sub(*last) < staleAge || !c.config.lastCleanup.CompareAndSwap(last, &now) {
		return
	}
	c.stopCleanup()
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done, log := make(chan struct{}), c.ctx.Logger()
	c.endCleanup = func() {
		backoff.Sleep(ctx, cleanupGrace)
		cancel()
		<-done
	}
	go func() {
		defer close(done)
		defer cancel()
		for _, to := range []*Destination{&c.config.to, c.config.deadLetters} {
			if to == nil || to.scheme == nil {
				continue
			}
			if n, err := to.removeStale(ctx, now.Add(-staleAge)); err != nil && ctx.Err() == nil {
				log.Warn("cannot remove the unfinished uploads of killed processes; allow the job to list and abort uploads, or add a lifecycle rule", "destination", to.name, "error", err)
			} else if n > 0 {
				log.Info("removed the unfinished uploads of killed processes", "destination", to.name, "count", n)
			}
		}
	}()
}

// stopCleanup ends the removal of stale uploads and waits for it.
func (c *committer) stopCleanup() {
	if c.endCleanup != nil {
		c.endCleanup()
	}
}

// removeStale removes the unfinished uploads below a remote destination that are older than a time.
func (d Destination) removeStale(ctx context.Context, before time.Time) (int, error) {
	u, err := url.Parse(d.url)
	if err != nil {
		return 0, err
	}
	opener := location.NewOpener(d.scheme)
	defer opener.Close()
	b, err := opener.Open(ctx, d.url)
	remover, ok := b.(staleRemover)
	switch dir := strings.Trim(u.Path, "/"); {
	case !ok:
		return 0, err
	case u.Scheme == "hdfs":
		return remover.RemoveStale(ctx, "", before)
	case u.Scheme == "azblob", dir == "":
		// Azure discards unfinished uploads itself, and its RemoveStale deletes empty directories,
		// which may be the user's. The root of a bucket cannot be passed as a prefix.
		return remover.RemoveStale(ctx, stagingRoot, before)
	default:
		// An object storage needs a prefix that is not empty, so the search begins at the parent.
		parent, prefix := path.Split(dir)
		u.Path, u.RawPath = strings.TrimSuffix("/"+parent, "/"), ""
		b, err = opener.Open(ctx, u.String())
		if remover, ok = b.(staleRemover); !ok {
			return 0, err
		}
		return remover.RemoveStale(ctx, prefix, before)
	}
}
