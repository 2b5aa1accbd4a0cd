package writeahead

import (
	"context"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/killpoint"
)

// Sweep implements connector.Committer. It deletes the segments and the published records of other
// attempts. The first sweep also opens the publisher and checks the marker, so that a job with an
// unusable destination fails before it reads any input.
func (c *committer) Sweep(ctx context.Context, stillNewest func() error) error {
	if !c.checked {
		if err := c.checkDestination(ctx); err != nil {
			return err
		}
		c.checked = true
	}
	killpoint.Reach("sweep.list")
	own := attemptName(c.ctx.Lineage(), c.ctx.Attempt())
	var stale []string
	err := c.blobs.List(ctx, "", func(name string, _ int64) error {
		if strings.HasPrefix(name, logDir) && !strings.HasPrefix(name, logDir+own+"-") || strings.HasPrefix(name, publishedDir) && name != publishedDir+own {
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
	for _, name := range stale {
		killpoint.Reach("sweep.abort")
		if err := c.blobs.Delete(ctx, name); err != nil {
			return fmt.Errorf("delete what an earlier attempt left in the write-ahead log: %w", err)
		}
		killpoint.Reach("sweep.aborted")
	}
	return nil
}

// checkDestination reads the marker of the attempt's lineage and copies it into the attempt's
// published record, which replaces the records of earlier attempts.
func (c *committer) checkDestination(ctx context.Context) error {
	if err := c.destination.open(ctx); err != nil {
		return err
	}
	cur := c.cursor(c.ctx.Lineage())
	if err := retry(ctx, "reading the marker of the write-ahead log", func() error { return c.refresh(ctx, cur) }); err != nil || cur.marker == 0 {
		return err
	}
	return c.record(ctx, cur)
}
