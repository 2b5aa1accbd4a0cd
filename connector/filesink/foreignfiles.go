package filesink

import (
	"context"
	"fmt"
	"math"
	"strings"
)

// warnOfForeignFiles logs the open files that a sink with the same id has committed under another
// lineage. If this job has replaced that job, nobody will finish the files. The sink finishes them
// only with Adopt, because the other job may still run.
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
		var record string
		for _, l := range groupByFile(leftover{}, dir, names, math.MaxInt64) {
			if name, ok := l.unfinished(); ok {
				record = name
			}
		}
		if record == "" {
			continue
		}
		// The directory has the escaped lineage. A running job may have replaced the record already.
		if data, err := c.store.get(ctx, record); err == nil {
			if f, err := parseFileState(data); err == nil {
				lineage = f.Lineage
			}
		}
		c.ctx.Logger().Warn("another job has committed records to files that are still open in this destination; if that job will never run again, "+
			"make them visible by giving this sink the option filesink.Adopt with that job's lineage", "option", fmt.Sprintf("filesink.Adopt(%q)", lineage), "staged", c.store.String()+"/"+dir)
	}
	return nil
}
