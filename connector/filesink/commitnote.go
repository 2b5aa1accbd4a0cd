package filesink

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/contract/prior"
)

// commitNote states that an unbounded job has committed the files of a checkpoint. It lets a start notice that the job's
// checkpoint directory is missing or outdated, also after consumers have moved the files. A note is an empty file whose
// name holds the fields, so a paused process cannot overwrite a newer note.
type commitNote struct {
	// job and lineage are results of escapeElement, which does not change the lineages of the engine.
	job, lineage string
	checkpoint   int64
}

func (n commitNote) name() string {
	return fmt.Sprintf("_%s.%s.%d%s", n.job, n.lineage, n.checkpoint, commitSuffix)
}

// parseCommitNote accepts exactly the results of name.
func parseCommitNote(name string) (n commitNote, ok bool) {
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(name, "_"), commitSuffix), ".")
	if len(parts) != 3 {
		return n, false
	}
	checkpoint, err := strconv.ParseInt(parts[2], 10, 64)
	n = commitNote{job: parts[0], lineage: parts[1], checkpoint: checkpoint}
	return n, err == nil && n.name() == name
}

func (c *committer) commitNoteDir() string {
	return stagingRoot + "/_commits/" + escapeElement(c.ctx.Operator())
}

// readCommitNotes returns the notes of all jobs that have a sink with this id.
func (c *committer) readCommitNotes(ctx context.Context) (notes []commitNote, _ error) {
	names, err := c.store.list(ctx, c.commitNoteDir())
	if err != nil {
		return nil, fmt.Errorf("list the notes about commits: %w", err)
	}
	for _, name := range names {
		if n, ok := parseCommitNote(name); ok {
			notes = append(notes, n)
		}
	}
	return notes, nil
}

// noteCommit writes the note for the newest of the files, and deletes the earlier notes of its lineage.
func (c *committer) noteCommit(ctx context.Context, files []Committable) (err error) {
	var note commitNote
	for _, f := range files {
		if f.file.Checkpoint > note.checkpoint {
			note = commitNote{escapeElement(c.ctx.Job()), escapeElement(f.file.Lineage), f.file.Checkpoint}
		}
	}
	if note.checkpoint == 0 {
		return nil
	}
	if c.commitNotes == nil {
		if c.commitNotes, err = c.readCommitNotes(ctx); err != nil {
			return err
		}
	}
	if err := c.store.touch(ctx, c.commitNoteDir()+"/"+note.name()); err != nil {
		return fmt.Errorf("write the note about a commit: %w", err)
	}
	kept := []commitNote{note}
	for _, old := range c.commitNotes {
		if old.lineage != note.lineage || old.checkpoint >= note.checkpoint {
			kept = append(kept, old)
		} else if err := c.store.remove(ctx, c.commitNoteDir()+"/"+old.name()); err != nil {
			return fmt.Errorf("delete the note about an earlier commit: %w", err)
		}
	}
	c.commitNotes = kept
	return nil
}

// FindOutput implements prior.Finder.
func (c *committer) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	out := prior.Output{Destination: "the directory " + c.store.String()}
	notes, err := c.readCommitNotes(ctx)
	for _, n := range notes {
		if n.job == escapeElement(c.ctx.Job()) || slices.Contains(q.Lineages, n.lineage) {
			out.Commits = append(out.Commits, prior.Commit{Lineage: n.lineage, Checkpoint: n.checkpoint})
		}
	}
	return out, err
}
