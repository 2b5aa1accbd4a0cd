package recovery

import (
	"fmt"

	"github.com/weirstream/weir/internal/contract/prior"
)

func (c *destinationCheck) refuseUnknown(d Destination, out prior.Output, unknown prior.Commit) error {
	found := fmt.Sprintf("%s has output that this job has committed (checkpoint %d of lineage %s) and that its directory does not know",
		out.Destination, unknown.Checkpoint, unknown.Lineage)
	empty := ""
	if d.Table {
		empty = "empty the destination and "
	}
	if c.Restored == nil {
		return refuse("%s, so the job would publish it again. "+
			"Choices: mount the volume, correct the checkpoint directory, or restore the newest snapshot with -s PATH (no loss, no duplicates); "+
			"or, to begin from scratch beside that output, %sstart with %s", found, empty, c.dir.unapplied(RestoreRequest{Fresh: true}, nil))
	}
	return refuse("%s: it follows %s, so the job would publish it again. The directory or the snapshot may come from a backup, or a copy of the job has run. "+
		"Choices: use the newest directory of the job (no loss, no duplicates); or, to publish the output since that snapshot again, %sstart with %s",
		found, c.from.ref, empty, c.dir.restoreFlags(c.from.found, true))
}

func (c *destinationCheck) refuseRows(out prior.Output, later prior.Commit) error {
	keep := "start without --fresh or --rewind"
	if !c.hasRun() {
		keep = "mount the volume, correct the checkpoint directory, or restore the newest snapshot with -s PATH"
	}
	return refuse("%s is not empty, and this job has committed rows to it (checkpoint %d of lineage %s) that the state of this start does not know, so obsolete rows would stay. "+
		"Choices: %s, which resumes the job but refills no destination that you have emptied; or empty the destination and repeat the command, which writes all rows again. %s",
		out.Destination, later.Checkpoint, later.Lineage, keep, out.HowToEmpty)
}

func (c *destinationCheck) warnOfObsoleteRows(d Destination) {
	c.log.Warn("the table starts without its newest state, and its sink cannot tell which rows an earlier run has written, "+
		"so obsolete rows may stay in the destination; empty the destination before --fresh or --rewind", "operator", d.Sink)
}
