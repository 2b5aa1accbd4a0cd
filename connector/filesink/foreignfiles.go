package filesink

import (
	"context"
	"slices"
	"strings"
)

// warnOfForeignFiles logs the open files that a sink with the same id has committed under another
// lineage. If this job has replaced that job, nobody will finish the files. The sink cannot finish
// them itself, because the other job may still run.
func (c *committer) warnOfForeignFiles(ctx context.Context, known []string) error {
	entries, err := c.store.list(ctx, stagingRoot)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, lineage := range known {
		seen[escapeElement(lineage)] = true
	}
	for _, entry := range entries {
		lineage, _, _ := strings.Cut(entry, "/")
		if seen[lineage] {
			continue
		}
		seen[lineage] = true
		dir := stagingRoot + "/" + lineage + "/" + escapeElement(c.ctx.Operator())
		names, err := c.store.list(ctx, dir)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, lengthSuffix) }) {
			c.ctx.Logger().Warn("another job has committed records to files that are still open in this destination, and only that job can make them visible; "+
				"unless it is running, start it in its own checkpoint directory and suspend it", "staged", c.store.String()+"/"+dir)
		}
	}
	return nil
}
