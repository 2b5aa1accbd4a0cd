package writeahead

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/storage"
)

// Sweep implements connector.Committer. It deletes the segments and the published records of other
// attempts, unless they are retained. The first sweep also opens the publisher and checks the marker,
// so that a job with an unusable destination fails before it reads any input.
func (c *committer) Sweep(ctx context.Context, stillNewest func() error) error {
	if !c.checked {
		if err := c.checkDestination(ctx); err != nil {
			return err
		}
		// An earlier attempt may have published a restored checkpoint after the retained records were read.
		c.checked, c.retention.loaded = true, false
	}
	if c.config.retains() {
		// A sink without new records would not notice a loss.
		cur := c.cursor(c.ctx.Lineage())
		cur.current = false
		if err := c.readMarker(ctx, cur); err != nil {
			return err
		}
		c.expire(ctx)
	}
	retained := c.retention.files(c.ctx.Lineage())
	killpoint.Reach("sweep.list")
	own := segmentlog.AttemptName(c.ctx.Lineage(), c.ctx.Attempt())
	var stale []string
	err := c.blobs.List(ctx, "", func(name string, _ int64) error {
		if retained[name] {
			return nil
		}
		if strings.HasPrefix(name, retainedDir) || strings.HasPrefix(name, logDir) && !strings.HasPrefix(name, logDir+own+"-") ||
			strings.HasPrefix(name, publishedDir) && !strings.HasPrefix(name+"-", publishedDir+own+"-") {
			stale = append(stale, name)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("list the write-ahead log: %w", err)
	}
	killpoint.Reach("sweep.listed")
	// No newer attempt existed during the listing, so all stale blobs belong to earlier attempts.
	if err := stillNewest(); err != nil {
		return err
	}
	killpoint.Reach("sweep.reread")
	return concurrent.Each(ctx, storage.MaxRequests, stale, func(ctx context.Context, name string) error {
		killpoint.Reach("sweep.abort")
		if err := c.blobs.Delete(ctx, name); err != nil {
			return fmt.Errorf("delete what an earlier attempt left in the write-ahead log: %w", err)
		}
		killpoint.Reach("sweep.aborted")
		return nil
	})
}

// checkDestination checks the markers against the published records, which the sweep then deletes.
// It copies the marker of the attempt's lineage into the attempt's own record.
func (c *committer) checkDestination(ctx context.Context) error {
	if err := c.destination.open(ctx); err != nil {
		return err
	}
	recorded, err := highestPublished(ctx, c.blobs)
	if err != nil {
		return fmt.Errorf("read the progress of the write-ahead log: %w", err)
	}
	// A job that has started from scratch does not continue its earlier output, but a job whose
	// directory was moved does.
	for _, former := range c.ctx.FormerLineages() {
		delete(recorded, former.Lineage)
	}
	recorded[c.ctx.Lineage()] = 0
	for _, lineage := range slices.Sorted(maps.Keys(recorded)) {
		if err := c.readMarker(ctx, c.cursor(lineage)); err != nil {
			return err
		}
	}
	if own := c.cursor(c.ctx.Lineage()); own.marker > 0 {
		return c.record(ctx, own)
	}
	return nil
}

func (c *committer) readMarker(ctx context.Context, cur *cursor) error {
	return segmentlog.RetryWatched(ctx, "reading the marker of the write-ahead log", func(progress func()) error { return c.refresh(ctx, cur, progress) })
}
