package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/contract/prior"
)

// The ledger cannot show that its own directory is missing or outdated, but the destinations of exactly-once sinks can.
// Recovery therefore asks them before it records its choice. A restored record then proves that the check has passed, so
// the output that a user has accepted never refuses a later start.

// Destination is a sink whose earlier output recovery checks.
type Destination struct {
	Sink string
	// Table is true for the sink of a table, which deletes only the rows that the restored state has.
	Table bool
	// Finder is nil if the sink has no committer.
	Finder prior.Finder
}

// CheckDestinations refuses the start if a destination has output of the job that the attempt would publish again, or
// rows that would stay although they are obsolete. bounded is true if all sources of the job are bounded.
//
// It raises NextID above the output that it accepts, so that the checkpoints of a job's output only grow. It must be
// called within StartOptions.Prepare.
func (a *Attempt) CheckDestinations(ctx context.Context, all []Destination, bounded bool) error {
	c := &destinationCheck{Attempt: a, dir: a.starter.view, bounded: bounded}
	// The user must learn of all refusals at once, because emptying one destination rules out resuming.
	var refusals []error
	for _, d := range all {
		err := c.check(ctx, d)
		if err != nil && !errors.Is(err, ErrRefused) {
			return err
		}
		refusals = append(refusals, err)
	}
	if err := errors.Join(refusals...); err != nil {
		return err
	}
	a.NextID = max(a.NextID, a.lastPublished+1)
	return nil
}

// destinationCheck holds the inputs of CheckDestinations.
type destinationCheck struct {
	*Attempt
	// dir is what the job's directory held before this attempt.
	dir     *view
	bounded bool
}

func (c *destinationCheck) check(ctx context.Context, d Destination) error {
	if d.Finder == nil {
		dropsNewestState := c.Restored == nil || c.rewinds()
		if d.Table && c.hasRun() && dropsNewestState {
			c.warnOfObsoleteRows(d)
		}
		return nil
	}
	// Each backfill may have its own directory.
	isNewBackfill := c.bounded && !c.hasRun()
	if isNewBackfill || c.isRestart() {
		return nil
	}
	resumes := c.hasRun() && !c.from.explicit
	out, err := d.Finder.FindOutput(ctx, prior.Query{Lineages: c.lineages(), Resumes: resumes, Table: d.Table})
	if err == nil {
		err = c.judge(ctx, d, out)
	}
	if err != nil {
		return fmt.Errorf("job %s in %s: sink %s: %w", c.starter.Job, c.starter.Blobs, d.Sink, err)
	}
	if !resumes {
		c.lastPublished = max(c.lastPublished, last(out.Commits).Checkpoint)
	}
	return nil
}

// judge returns the refusal for the output of one sink, or nil.
func (c *destinationCheck) judge(ctx context.Context, d Destination, out prior.Output) error {
	goesBack := c.Fresh() || c.rewinds()
	// A job that replaces another job states where its output continues.
	hasStartTime := c.Reprocess.StartAt != nil || c.Reprocess.PublishFrom != nil
	replaces := c.startsEmpty() && hasStartTime
	switch {
	case d.Table && (goesBack || c.startsEmpty()):
		return c.judgeRows(ctx, d, out)
	case goesBack, replaces:
		return nil
	}
	unknown := last(filter(out.Commits, c.isUnknown))
	if unknown.Checkpoint == 0 {
		return nil
	}
	if c.startsEmpty() && out.IsEmpty != nil {
		if empty, err := out.IsEmpty(ctx); empty || err != nil {
			return err
		}
	}
	return c.refuseUnknown(d, out, unknown)
}

// judgeRows is judge for a table that goes back, or that has no state.
func (c *destinationCheck) judgeRows(ctx context.Context, d Destination, out prior.Output) error {
	own := filter(out.Commits, c.isOwn)
	later := last(filter(own, c.followsRestored))
	mayLeaveNoTrace := out.IsEmpty == nil || c.abandonsUntracedCommits()
	untraced := len(own) == 0 && c.hasRun() && mayLeaveNoTrace
	if later.Checkpoint == 0 && !untraced {
		return nil
	}
	if out.IsEmpty != nil {
		if empty, err := out.IsEmpty(ctx); empty || err != nil {
			return err
		}
	}
	if untraced || out.IsEmpty == nil {
		c.warnOfObsoleteRows(d)
		return nil
	}
	return c.refuseRows(out, later)
}

// abandonsUntracedCommits reports whether the attempt abandons a snapshot of a release whose commits may have left no trace.
func (c *destinationCheck) abandonsUntracedCommits() bool {
	if c.previous == nil || c.previous.found == nil || c.previous.found.meta == nil {
		return false
	}
	return c.previous.found.meta.Legacy.UntracedCommits
}

// hasRun reports whether an earlier attempt has run in the job's directory.
func (c *destinationCheck) hasRun() bool { return c.dir.running != 0 }

// isRestart reports whether this process has passed the check in the previous attempt.
func (c *destinationCheck) isRestart() bool {
	return c.hasRun() && !c.from.explicit && c.starter.madeClaim(c.dir.claims[c.dir.running])
}

// startsEmpty reports whether the job has neither a history nor a snapshot.
func (c *destinationCheck) startsEmpty() bool { return !c.hasRun() && c.Restored == nil }

// rewinds reports whether the attempt applies --rewind.
func (c *destinationCheck) rewinds() bool { return c.from.explicit && c.starter.req.Rewind }

// lineages returns the lineages of the ledger and of the restored snapshot.
func (c *destinationCheck) lineages() []string {
	all := map[string]bool{}
	for attempt := range c.dir.restored {
		all[c.dir.lineageOf(attempt)] = true
	}
	if c.Restored != nil {
		all[c.Restored.Lineage] = true
	}
	delete(all, "")
	return sortedKeys(all)
}

// isOwn reports whether a commit is of this job, and not of another writer with the same name.
func (c *destinationCheck) isOwn(commit prior.Commit) bool {
	switch {
	case slices.Contains(c.lineages(), commit.Lineage):
		return true
	case commit.Bounded:
		return false
	case c.hasRun() && !c.Fresh():
		// The job has accepted all other lineages when it began, or they have begun beside it on purpose.
		return sharesLedger(commit.Lineage, c.dir.id())
	}
	return !c.bounded
}

// followsRestored reports whether the restored state lacks a commit. A job that continues from a snapshot uses larger
// ids, in whichever directory it runs.
func (c *destinationCheck) followsRestored(commit prior.Commit) bool {
	if c.Restored == nil {
		return true
	}
	// An abandoned directory may have reached larger ids before the job began. Only its time shows that.
	foreign := !slices.Contains(c.lineages(), commit.Lineage)
	if foreign && !commit.Time.IsZero() && commit.Time.Before(time.UnixMilli(c.Restored.Triggered)) {
		return false
	}
	return commit.Checkpoint > c.Restored.ID
}

// isUnknown reports whether a commit is of this job, and neither the restored state nor the ledger accounts for it.
func (c *destinationCheck) isUnknown(commit prior.Commit) bool {
	if !c.isOwn(commit) || !c.followsRestored(commit) {
		return false
	}
	if !c.hasRun() {
		return true
	}
	// The job has left a former lineage on purpose, by --fresh or by a move.
	isFormer := commit.Lineage != c.dir.lineage() && c.dir.claims.lineage(commit.Lineage)
	known := c.dir.largestID()
	if c.dir.requestedBy(c.from.found) != 0 {
		// The job has gone back and made no progress since, so the ids of the superseded snapshots are known too.
		known = c.NextID - 1
	}
	return !isFormer && commit.Checkpoint > known
}

func filter(commits []prior.Commit, keep func(prior.Commit) bool) []prior.Commit {
	return slices.DeleteFunc(slices.Clone(commits), func(c prior.Commit) bool { return !keep(c) })
}

// last returns the commit with the largest checkpoint, or the zero value.
func last(commits []prior.Commit) prior.Commit {
	if len(commits) == 0 {
		return prior.Commit{}
	}
	return slices.MaxFunc(commits, func(a, b prior.Commit) int { return cmp.Compare(a.Checkpoint, b.Checkpoint) })
}
